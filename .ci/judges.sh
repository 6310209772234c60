# shellcheck shell=bash
# Foreign judges: real clients with real brokers, our responses compared with Apache Kafka's, Kafka's own file reader, bad
# input, and kills.

foreign_judges() {
    tests/interop/run.sh
}

# Brokers are killed for longer under transactions of version 0.
long_judges() {
    tests/interop/run.sh transactions --long
}

# The judges judge Apache Kafka, which tests them.
kafka_judged() {
    tests/interop/run.sh clients producers groups transactions compaction tools --against kafka
}
