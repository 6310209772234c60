# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# The parts of .ci/nightly that run and hunt users' programs.

alone+=(example_hunts)
# In real time, the mistakes of scenarios/examples are found, no corrected twin is blamed, and a hunt injects most single faults.
# The excuse `recovery` ends at its limit.
part_example_hunts() {
    tests/interop/install.sh python_clients kafkajs_client apache_kafka example_programs postgresql
    rows 1 python3 tests/interop/runner/examples.py --twin-budget 30s
    rows 1 scenarios/bench/hunts/fault_coverage.py
    check python3 tests/interop/runner/recovery.py
}

# In simulated time, programs in each language repeat, each example's mistake is found and replays, and no corrected twin is blamed.
part_simulated_programs() {
    tests/interop/install.sh python_clients kafkajs_client example_programs postgresql
    rows 2 deterministic repeats --seeds 2
    rows 2 deterministic hunts --twin-budget 20s
    rows 1 deterministic portable
    rows 1 deterministic images
    rows 2 deterministic checkpoints
}

# CPython's own tests pass inside the simulator, and test tools and .NET repeat there.
part_linux_behaviour() {
    local dotnet=$target/interop/dotnet
    command -v dotnet >/dev/null || [[ -d $dotnet ]] || micromamba create --quiet --yes --prefix "$dotnet" --channel conda-forge dotnet-sdk
    tests/interop/install.sh cpython_tests
    check /usr/bin/python3 tests/deterministic/cpython_suite.py "$release" "$target/interop/cpython-results"
    PATH=$PATH:$dotnet/lib/dotnet DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1 rows 2 python3 tests/deterministic/tools.py "$release" "$work/tools"
}

# Each fault affects each kind of host, each database recovers, and the examples with a database repeat on both kinds of brokers.
# .ci/run has the recovery of PostgreSQL.
part_whole_services() {
    tests/interop/install.sh python_clients registry_clients postgresql debezium
    tests/interop/install.sh other_databases
    check on_hosts faults simulator ours app kafka driver
    check on_hosts databases mariadb redis
    check on_hosts checkpoints postgres redis
    check on_hosts schemas
    check on_hosts backoff
    check on_hosts parallel
    rows 2 on_hosts examples
    rows 1 on_hosts examples --kafka
}

# Findings show the stacks of each runtime, and the files of a run. The search over releases finds both known regressions.
part_ways_to_fixes() {
    tests/interop/install.sh python_clients apache_kafka postgresql
    check findings stacks python asyncio jvm node go
    check findings files
    rows 1 each_of_todays findings kafka_releases client_releases
}

# The paths of generated programs agree with what each database holds, and show deletions and resets.
part_record_paths() {
    tests/interop/install.sh python_clients postgresql suite_clients
    tests/interop/install.sh other_databases
    rows 1 paths databases --seeds 3
    check paths databases postgres:0
    check paths positions
}

# A hunt on Kafka and one in a service each end under Slurm, although a task is killed. The first run fills the cache.
part_slurm_hunts() {
    tests/interop/install.sh python_clients slurm
    "$release" run latest-is-before-an-open-transaction --world kafka:4.1.1 --deterministic --out "$work/slurm"
    rows 1 each_of_todays slurm_hunt kafka service
}

slurm_hunt() {
    bash tests/deterministic/slurm.sh "$release" "$work/slurm" "$1"
}

# Testcontainers suites in three more languages run, repeat and have their bugs found. Every known image works, also in real time.
# A suite is judged by its records.
part_other_suites() {
    local suite
    tests/interop/install.sh postgresql suite_clients
    tests/interop/install.sh other_databases
    for suite in records images node go spring embedded; do
        check suites "$suite"
    done
}

# Hunts blame none of the five correct services, and find the planted bugs that docs/reference/performance.md says they find.
part_planted_services() {
    tests/interop/install.sh python_clients postgresql
    tests/interop/install.sh other_databases
    # The budget is too short for all single faults, so their quarters take turns.
    check services correct --budget 30s --seeds "$first_seed..$((first_seed + 100000))" --partition "hash:$((DAY % 4 + 1))/4"
    rows 4 services tuning --quick
    rows 2 services held-out --quick
}

services() {
    PATH=$target/interop/python/bin:$PATH PYTHONPATH=$target/interop/psycopg \
        python3 scenarios/bench/services/run.py "$@" --tribunal "$release" --folder "$work/services"
}

# Hunts find the listed defects of open-source programs, which kcat confirms. Other programs harm records under a written fault.
part_open_source() {
    local programs=$target/interop/open-source python=$target/interop/python-3.12
    tests/interop/install.sh postgresql
    tests/interop/install.sh rsyslog
    [[ -d $python ]] || micromamba create --quiet --yes --prefix "$python" --channel conda-forge python=3.12
    PYTHON=$python/bin/python scenarios/open-source/install.sh "$programs"
    local -x PATH=$programs/bin:$PATH:/usr/sbin NODE_PATH=$programs/node_modules
    rows 1 each_of_todays open_source_hunt bytewax faststream quixstreams rsyslog
    check scenarios/open-source/defects.py "$release" "$work/defects"
}

open_source_hunt() {
    scenarios/open-source/hunt.py "$release" "$work/hunts" --only "$1"
}
