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

# Checks each cell of the tables in the manual, then the scenarios of real-catalog.txt, the example adapter and an upgrade.
real_table() {
    local name world wanted wrong=()
    while read -r name world wanted; do
        real_verdict "$name" "$world" "$wanted" </dev/null || wrong+=("$name should $wanted on $world")
    done < <(
        tr -d '`*' <docs/found-bugs.md | awk -F ' *[|] *' '
            $2 == "Scenario" { for (i = 3; i < NF; i++) world[i] = $i }
            { for (i = 3; i < NF; i++) if ($i == "pass" || $i == "fail") print $2, world[i], $i }'
        awk '{ print $1, "kafka:4.1.1 pass"; print $1, "processes pass" }' .ci/real-catalog.txt
        echo records-that-wait-for-metadata-keep-their-order adapter:scenarios/examples/kfake/adapter.toml pass
        echo rolling-restart-loses-nothing kafka:3.8.0..4.1.1 pass
    )
    printf '%s\n' "${wrong[@]}"
    [[ ${#wrong[@]} -eq 0 ]]
}

# Simulated outages and latencies are within the tolerances of docs/reference/accuracy.md.
accuracy() {
    rm -rf "$work/accuracy"
    python3 tests/accuracy/run.py "$release" "$work/accuracy"
}

# Simulated drills agree with Apache Kafka on verdicts, losses and failed operations. Times may differ by half.
drills() {
    local cluster out status=0
    for cluster in tests/accuracy/clusters/{no-spare-replica,sound,two-zones}.toml; do
        out=$work/drills/$(basename "$cluster" .toml)
        rm -rf "$out"
        "$release" drill "$cluster" --no-remedies --out "$out" || [[ $? -eq 100 ]]
        "$release" compare "$out" --world kafka:4.1.1 --deterministic --tolerance 50 --out "$out/compare" || status=1
    done
    return "$status"
}

# The simulated disk, TCP and settings agree with the real ones, and databases keep what they have committed. It needs root.
fidelity() {
    tests/interop/install.sh python_clients apache_kafka postgresql && tests/interop/install.sh other_databases &&
        tests/interop/install.sh linux_tools suite_clients &&
        cargo test --workspace --locked --test processes -- --ignored power_losses &&
        python3 tests/fidelity/tcp.py "$release" "$work/tcp" &&
        target/interop/python/bin/python tests/fidelity/settings.py "$release" "$work/settings" &&
        target/interop/suites/bin/python tests/fidelity/databases.py "$release" "$work/databases"
}

# Drills of twelve misconfigured and three sound clusters give the same answer on Apache Kafka.
deciding_rows() {
    python3 tests/accuracy/drill.py "$release" "$work/deciding-rows"
}

# Operators' actions take effect on Apache Kafka: each scenario passes, and prints what its `shows` lines say.
operations() {
    operations_of "" tests/operations/*.toml
}

newer_features() {
    operations_of --deterministic tests/operations/{share-group,voters-and-features}.toml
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

# Programs in each language repeat, each example's mistake is found and replays, and no corrected twin is blamed.
simulated_programs() {
    tests/interop/install.sh python_clients kafkajs_client example_programs postgresql && deterministic repeats && deterministic hunts &&
        deterministic portable && deterministic images && deterministic checkpoints
}

# CPython's own tests pass inside the simulator, and test tools and .NET repeat there.
linux_behaviour() {
    local dotnet=$PWD/target/interop/dotnet
    command -v dotnet >/dev/null || [[ -d $dotnet ]] || micromamba create -y -p "$dotnet" -c conda-forge dotnet-sdk || return
    python3 tests/deterministic/cpython_suite.py "$release" "$work/cpython" &&
        PATH=$PATH:$dotnet/lib/dotnet DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 python3 tests/deterministic/tools.py "$release" "$work/tools"
}

# Runs a part of the tests of whole services.
on_hosts() {
    python3 tests/deterministic/hosts.py "$release" "$work/hosts" "$@"
}

findings() {
    python3 tests/deterministic/findings.py "$release" "$work/findings" "$@"
}

paths_of_records() {
    python3 tests/deterministic/paths.py "$release" "$work/paths" mistakes
}

# Findings show stacks and the causes of the listed bugs, and the search over releases finds both regressions.
ways_to_fixes() {
    tests/interop/install.sh postgresql && findings stacks && findings files && findings causes && findings libraries && findings releases
}

# A hunt on Kafka and one in a service each end under Slurm, although a task is killed. The first run fills the cache.
slurm_hunts() {
    tests/interop/install.sh python_clients slurm &&
        "$release" run latest-is-before-an-open-transaction --world kafka:4.1.1 --deterministic --out "$work/slurm" &&
        bash tests/deterministic/slurm.sh "$release" "$work/slurm"
}

postgresql_and_apps() {
    on_hosts databases postgres && on_hosts checkpoints postgres && on_hosts faults simulator ours app && on_hosts schemas
}

# Each fault affects each kind of host, each database recovers, and the examples with a database repeat on both kinds of brokers.
whole_services() {
    tests/interop/install.sh python_clients postgresql debezium && tests/interop/install.sh other_databases &&
        on_hosts faults && on_hosts databases && on_hosts checkpoints && on_hosts parallel && on_hosts examples && on_hosts examples --kafka
}

suites() {
    tests/suites/run.py "$release" "$work/suites" "$@"
}

# Testcontainers suites in three more languages run, repeat and have their bugs found. Every known image works, also in real time.
other_suites() {
    tests/interop/install.sh postgresql suite_clients && tests/interop/install.sh other_databases && suites images node go spring
}

# Hunts find the bugs that are planted in five services, and blame no correct service.
planted_services() {
    local part installed=$PWD/target/interop
    tests/interop/install.sh python_clients postgresql && tests/interop/install.sh other_databases || return
    for part in tuning held-out correct; do
        PATH=$installed/python/bin:$PATH PYTHONPATH=$installed/psycopg \
            python3 scenarios/bench/services/run.py "$part" --tribunal "$release" --folder "$work/planted-services" || return
    done
}

# Apache Kafka gives the same trace, log and files twice, with a power loss in the run.
kafka_repeats() {
    "$release" run tests/deterministic/power-loss.toml --world kafka:4.1.1 --deterministic --check-determinism --out "$work/kafka"
}

# Runs a part of the tests of Kafka as simulated processes.
on_kafka() {
    python3 tests/deterministic/on_kafka.py "$release" "$work/on-kafka" "$@"
}

# Kafka repeats on three releases with the JDK of JAVA_HOME, has its known bugs, and recovers from power losses.
simulated_kafka() {
    on_kafka repeats --releases 3.6.1 4.1.1 4.4.0 && on_kafka bugs && on_kafka hunted &&
        on_kafka checkpoints && on_kafka share_consumer && on_kafka power && on_kafka regressions
}

# Every driver runs each kind of workload, and has the results of docs/found-bugs.md.
all_drivers() {
    drivers workloads && drivers catalog && drivers bugs
}

# Default hunts find known bugs of client libraries, and not at the versions that fix them.
library_hunts() {
    drivers hunts
}
