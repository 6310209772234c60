# shellcheck shell=bash
# The parts of .ci/nightly, beside those in checks.sh, determinism.sh and judges.sh.

# Lints with the features of a server's build, in which planted bugs are compiled out.
server_lints() {
    cargo clippy -p tribunal --no-default-features --locked -- -D warnings
}

# The documentation of the crates has no warnings, and the commands of README and the guide print what these show.
documentation() {
    cargo xtask doc && cargo xtask pages
}

slow_tests() {
    cargo test --workspace --locked --test acceptance --test barnabas --test checker --test command_line -- --ignored --skip how_to_examples
}

# No figure is judged. The brokers that are left without a quorum must end.
failover_bench() {
    tests/interop/install.sh && "$release" bench failover
}

# Searches the large configurations of the model checker.
large_configurations() {
    "$release" check --nightly --out "$work/checks"
}

# Hunts with seeds that no night before had. HUNTED="A..B C..D" chooses others, a hunt for each range.
hunts() {
    local first=$(($(date +%s) / 86400 * 100000)) seeds status=0
    local ranges=${HUNTED:-$first..$((first + 20000))}
    covered="seeds $ranges"
    for seeds in $ranges; do
        "$release" hunt --seeds "$seeds" --check-refinement --no-report --no-shrink --out "$work/hunt-$seeds" || status=1
    done
    return "$status"
}

# Draws cases for the tests of properties that no night before had, ten times as many where a test does not fix their number.
properties() {
    local seed
    seed=$(date +%s)
    covered="PROPTEST_RNG_SEED=$seed"
    local -x PROPTEST_RNG_SEED=$seed PROPTEST_CASES=2560 PROPTEST_MAX_GLOBAL_REJECTS=10240
    cargo test --workspace --locked --no-fail-fast && .ci/long-tests.sh
}

# Runs more seeds of every scenario than its file names.
catalog() {
    covered="60 seeds of every scenario"
    "$release" run --seeds 0..60 --no-fail-fast --no-report --out "$work/catalog" | grep --line-buffered -v '^PASS'
}

# Runs 2,000 seeds of each scenario of the catalog that has a line like the first pattern, and none like the second.
seeds_of() {
    local files
    mapfile -t files < <(grep -lE "$1" scenarios/catalog/*.toml | xargs grep -LE "${2:-^none$}")
    covered="2,000 seeds of ${#files[@]} scenarios"
    "$release" run "${files[@]}" --seeds 0..2000 --no-fail-fast --no-report --out "$work/seeds" | grep --line-buffered -v '^PASS'
}

readonly TRANSACTIONAL='^transactional_id|^commit = "transaction"'
# What every user of groups and idempotent producers meets. The other scenarios of groups take nearly as long again.
readonly OF_GROUPS='^name = "(compacted-offsets|coordinator-(crash|power-loss)-amid-rebalance|crashed-members|group-over-many|join-storm|late-commit-of|members-cut-off|partitions-added|retried-batches|rolling-upgrade-to-consumer|slow-member|static-members-restart|surplus-members)-'
seeds_of_groups() { seeds_of "$OF_GROUPS"; }
seeds_of_more_groups() { seeds_of '^kind = "group"|^name = "compaction-' "$TRANSACTIONAL|$OF_GROUPS"; }
seeds_of_listeners() { seeds_of '^kind = "listener"'; }
seeds_of_outboxes() { seeds_of '^outbox = '; }
seeds_of_registries() { seeds_of '^kind = "registry"'; }
seeds_of_transactions() { seeds_of "$TRANSACTIONAL"; }

# The applications of the use cases, and those with the patterns, each under 2,000 seeds of its scenario.
seeds_of_use_cases() {
    covered="2,000 seeds of each test"
    TRIBUNAL_SEEDS=0..2000 cargo test --workspace --locked --test use_cases -- --skip poison --skip rebalances --skip timetable
}

# Lists for every comparison of epochs and versions the configuration of the checker that notices its absence. One that none
# notices needs another configuration, or an argument why it cannot matter.
guards() {
    "$release" bench guards
}

# The test suites of librdkafka and rskafka, against our brokers.
foreign_suites() {
    tests/interop/run.sh suites rskafka
}

# Damaged small files, here and in Apache Kafka.
damaged_files() {
    tests/interop/run.sh damage
}

# The mistake of each program in scenarios/examples is found, and no corrected twin is blamed.
example_hunts() {
    tests/interop/install.sh postgresql && tests/interop/run.sh examples --long
}

# Hunts four open-source programs, and confirms their findings with kcat.
open_source_hunts() {
    local python
    python=$(realpath "$work")/open-source-python
    apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends kcat rsyslog-kafka &&
        python3 -m venv "$python" && "$python/bin/pip" --quiet install -r scenarios/open-source/requirements.txt &&
        PATH=$python/bin:$PATH:/usr/sbin scenarios/open-source/hunt.py "$release" "$work/open-source"
}

# Four more programs harm records under a written fault, and pass without it.
open_source_defects() {
    local programs
    programs=$(realpath "$work")/open-source-programs
    tests/interop/install.sh postgresql && scenarios/open-source/install.sh "$programs" &&
        PATH=$programs/bin:$PATH NODE_PATH=$programs/node_modules scenarios/open-source/defects.py "$release" "$work/open-source-defects"
}

# The share of the single faults that three minutes inject into each of ten correct services.
hunt_coverage() {
    tests/interop/install.sh python_clients kafkajs_client apache_kafka example_programs &&
        TRIBUNAL=$release scenarios/bench/hunts/fault_coverage.py
}

# Our clients against four releases of Apache Kafka.
client_releases() {
    tests/interop/run.sh releases --long
}

# A tenth of a sample of mutants, another one each night. MUTANTS=K/N chooses the part. Only 1/1 is held against the goals.
readonly CARGO_MUTANTS=27.1.0
mutants() {
    cargo mutants --version 2>/dev/null | grep -q " $CARGO_MUTANTS$" ||
        cargo install --quiet --locked --debug "cargo-mutants@$CARGO_MUTANTS" || return 1
    local day=$(($(date +%s) / 86400))
    local which=${MUTANTS:-$((day % 10 + 1))/10}
    covered="part $which of 300 mutants"
    tests/mutants/run.py --sample 300 --part "$which" --out "${CARGO_TARGET_DIR:-target}/mutants"
}

# Checks licences, bans and sources of dependencies by deny.toml. Advisories need a clone of RustSec's database, which is no
# package, so only `cargo xtask deny advisories` checks them. A debug build of cargo-deny takes a third of the time.
readonly CARGO_DENY=0.20.2
dependencies() {
    cargo deny --version 2>/dev/null | grep -q " $CARGO_DENY$" || cargo install --quiet --locked --debug "cargo-deny@$CARGO_DENY" || return 1
    cargo xtask deny
}

# Fuzzes every decoder. The tests run the committed seeds and random inputs through the same code.
fuzzing() {
    covered="${#FUZZ_TARGETS[@]} targets for $FUZZ_SECONDS s"
    fetch_fuzz && build_fuzz && fuzz
}

# Builds the packages from the release build, and installs and runs each outside the checkout.
packages() {
    rm -rf "$work/dist"
    packaging/dist.sh --binary "$release" --out "$work/dist" && .ci/packages.sh "$work/dist"
}

# The installs that compile: `cargo package`, `cargo install --git`, a git dev-dependency and `pip install .`.
crates() {
    .ci/packages.sh --source
}
