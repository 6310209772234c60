# shellcheck shell=bash
# Foreign judges: real clients with real brokers, our responses compared with Apache Kafka's, and the manual's examples.

# The judges of .ci/run.
foreign_judges() {
    tests/interop/run.sh clients readme answers helpers security
}
