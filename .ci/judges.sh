# shellcheck shell=bash
# Foreign judges: real clients with real brokers, our responses compared with Apache Kafka's, Kafka's own file reader, bad
# input, and kills.

foreign_judges() {
    tests/interop/run.sh
}

# The judges that kill and cut do so for longer, and a million bad frames aim at groups.
long_judges() {
    tests/interop/run.sh hostile producers groups transactions dock durability --long
}

# The judges judge Apache Kafka, which tests them.
kafka_judged() {
    tests/interop/run.sh clients producers groups transactions tools --against kafka
}
