# shellcheck shell=bash
# Scenarios on real brokers. They need Java and Maven; those on our own brokers are part of `cargo test`.

# Requires a verdict, `pass` or `fail`, of a scenario in a world. A failure must show in 4 of 5 runs.
real_verdict() {
    local name=$1 world=$2 wanted=$3 said status=0
    [[ ! -f scenarios/kafka-bugs/$name.toml ]] || name=scenarios/kafka-bugs/$name.toml
    said=$("${release:?}" run "$name" --world "$world" --repeats 4 --out "${work:?}/real/${world//[:\/]/-}") || status=$?
    echo "$said"
    case $wanted in
    # A fixed release proves nothing unless it got the faults.
    pass) [[ $status -eq 0 && ($name != */kafka-bugs/* || $said != *"was not injected"*) ]] ;;
    *) [[ $status -eq 100 && $said == *"failed in "[45]" of 5"* ]] ;;
    esac
}

# Its arguments are a flag, which may be empty, and the files.
operations_of() {
    local file said pattern flags=(${1:+"$1"})
    for file in "${@:2}"; do
        said=$("$release" run "$file" --world kafka:4.1.1 --out "$work/operations" "${flags[@]}") || { echo "$said" && return 1; }
        while read -r pattern; do
            grep -E "$pattern" <<<"$said" || { echo "$file does not show: $pattern" && return 1; }
        done < <(sed -n 's/^# shows: //p' "$file")
    done
}

# Runs a part of the tests of client drivers, for the named clients or for all.
drivers() {
    python3 tests/drivers/run.py "$release" "$work/drivers" "$@"
}

two_drivers() {
    drivers mistakes && drivers workloads librdkafka kafkajs
}

# Runs a part of the tests of --deterministic.
deterministic() {
    python3 tests/deterministic/run.py "$release" "$work/deterministic" "$@"
}

two_simulated_programs() {
    deterministic repeats --seeds 1 pytest java
}

# Runs a part of the tests of whole services.
on_hosts() {
    python3 tests/deterministic/hosts.py "$release" "$work/hosts" "$@"
}

findings() {
    python3 tests/deterministic/findings.py "$release" "$work/findings" "$@"
}

paths() {
    python3 tests/deterministic/paths.py "$release" "$work/paths" "$@"
}

# Compares the figures of generated scenarios with those of Kafka and Java: their seeds.
figures() {
    python3 tests/accuracy/figures.py "$release" "$work/figures" "$@"
}

# Checks that the longest phase of a slow send is the one that a generated scenario has slowed: their seeds.
phases() {
    python3 tests/accuracy/phases.py "$release" "$work/phases" "$@"
}

# Checks that the figures of generated scenarios are those of their history wherever they are shown: their seeds.
same_figures() {
    python3 tests/accuracy/same_figures.py "$release" "$work/same-figures" --drill "$@"
}

library_rules() {
    python3 tests/drivers/rules.py "$release" "$work/rules" "$@"
}

# Runs the causes of excuses with and without the settings that permit them.
switches() {
    local programs
    programs=$(realpath -m "${CARGO_TARGET_DIR:-target}/interop/python/bin")
    python3 tests/planted/switches.py "$release" "$work/switches" --python "$programs/python3" "$@"
}

# Compares generated system calls with Linux: the first seed, the number of seeds, and the parts.
system_calls() {
    tests/interop/install.sh linux_tools && python3 tests/fidelity/calls.py "$release" "$work/calls" "$@"
}

suites() {
    tests/suites/run.py "$release" "$work/suites" "$@"
}

# Apache Kafka gives the same trace, log and files twice, with a power loss in the run.
kafka_repeats() {
    "$release" run tests/deterministic/power-loss.toml --world kafka:4.1.1 --deterministic --check-determinism --out "$work/kafka"
}
