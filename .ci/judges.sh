# shellcheck shell=bash
# Foreign judges: real clients with real brokers, our responses compared with Apache Kafka's, Kafka's own file reader, bad
# input, and kills.

# The judges that need only the `release` build, or the `debug` build too.
foreign_judges() {
    tests/interop/run.sh --needing "$1"
}

# The judges that .ci/run gives less time.
long_judges() {
    tests/interop/run.sh hostile producers transactions --long
}

# The judges judge Apache Kafka, which tests them.
kafka_judged() {
    tests/interop/run.sh clients producers groups transactions compaction tools --long --against kafka
}
