# shellcheck shell=bash
# Parts of .ci/nightly: the checker's guards, librdkafka's test suite, mutants.

# Lists for every comparison of epochs and versions the configuration of the checker that notices its absence. One that none
# notices needs another configuration, or an argument why it cannot matter.
guards() {
    "$release" bench guards
}

# The test suites of librdkafka and rskafka, against our brokers.
foreign_suites() {
    tests/interop/run.sh suites rskafka
}

# A tenth of a sample of mutants, another one each night. MUTANTS=K/N chooses the part.
mutants() {
    cargo mutants --version >/dev/null 2>&1 || cargo install --quiet --locked --debug cargo-mutants
    local day=$(($(date +%s) / 86400))
    tests/mutants/run.py --sample 300 --part "${MUTANTS:-$((day % 10 + 1))/10}" --out "${CARGO_TARGET_DIR:-target}/mutants"
}
