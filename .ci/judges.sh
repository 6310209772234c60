# shellcheck shell=bash
# Foreign judges: real clients with real brokers, our responses compared with Apache Kafka's, Kafka's own file reader, bad
# input, and kills.

# The judges of .ci/run.
foreign_judges() {
    tests/interop/run.sh clients readme answers files groups registry helpers security
}
