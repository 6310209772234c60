# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# The parts of .ci/nightly that run third-party clients and tools against real brokers. tests/interop/README.md lists them.

builds[judges]="release tests"
# The judges that start many JVMs, compare two builds, or wait for minutes.
part_judges() {
    check judge files groups registry
    check judge registries --seed "$DAY"
    check judge screens
    check judge transactions compaction injected durability
    rows 1 each_of_todays judge tools applications
    rows 2 judge dock
}

builds[long_judges]="release tests"
# The judges that draw their input.
part_long_judges() {
    check judge hostile producers
    rows 1 each_of_todays long_judge hostile producers transactions
}

builds[kafka_judged]="release tests"
# The judges judge Apache Kafka, which tests them. Our clients run against its releases, and both brokers get damaged files.
part_kafka_judged() {
    rows 1 each_of_todays judge_of_kafka clients producers groups transactions compaction tools
    rows 1 judge releases --long
    rows 3 judge damage
}

# The test suites of librdkafka and rskafka, against our brokers.
part_foreign_suites() {
    rows 16 judge suites
    check judge rskafka
}

# No figure is judged. The brokers that are left without a quorum must end.
part_failover_bench() {
    tests/interop/install.sh
    check "$release" bench failover --rounds 1
}

judge() {
    tests/interop/run.sh "$@"
}

long_judge() {
    judge "$1" --long
}

judge_of_kafka() {
    judge "$1" --against kafka
}
