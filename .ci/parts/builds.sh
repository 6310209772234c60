# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# The parts of .ci/nightly that check builds, packages and documentation.

builds[server_lints]=none
# Lints with the features of a server's build, in which planted bugs are compiled out.
part_server_lints() {
    check cargo clippy -p tribunal --no-default-features --locked -- -D warnings
}

builds[documentation]=tests
# The documentation of the crates has no warnings, and the commands of README and the manual print what these show.
part_documentation() {
    check cargo xtask doc
    check cargo xtask pages
}

# Every page works in a browser, and every export opens in its reader. .ci/run has the page of a run and its figures.
part_reports() {
    check bash tests/reports/run.sh "$release"
}

builds[dependencies]=none
# Checks licences, bans and sources of dependencies by deny.toml. Advisories need a clone of RustSec's database, which is no
# package, so only `cargo xtask deny advisories` checks them.
part_dependencies() {
    cargo_tool deny 0.22.3
    check cargo xtask deny
}

# Builds the packages from the release build, and installs and runs each outside the checkout.
part_packages() {
    packaging/dist.sh --binary "$release" --out "$work/dist"
    check .ci/packages.sh "$work/dist"
}

# The installs that compile. `cargo install --git` runs every night, and its unoptimised build must have the release build's traces.
part_source_installs() {
    INSTALL_ROOT=$work/installed check .ci/packages.sh --source cargo_install
    rows 8 same_traces "$work/installed/bin/tribunal"
    rows 1 each_of_todays source_install cargo_package dev_dependency pip_source
}

source_install() {
    .ci/packages.sh --source "$1"
}

builds[madsim]="release tests"
alone+=(madsim)
# In turmoil and madsim the catalog holds, planted bugs are caught, two processes give one history, and every action takes effect.
part_madsim() {
    local program=$target/madsim/debug/tribunal-madsim options=("${MADSIM[@]}" --profile test --features "cli,planted-bugs") files
    # The cfg builds every crate again, so the program and the tests share one build.
    cargo build "${options[@]}" --all-targets
    check cargo test "${options[@]}"
    mapfile -t files < <(grep -LE '^[^#]*(slow_link|half_open|zombie =|bandwidth)' scenarios/catalog/*.toml)
    rows 10 holds_in_simulator "$release" turmoil "${files[@]}"
    rows 10 holds_in_simulator "$program" madsim "${files[@]}"
    TRIBUNAL_MADSIM=$program check cargo test --workspace --locked --test command_line -- --ignored every_action_takes_effect
}

# A planted bug, and a scenario that shows it in both simulators.
readonly HOSTED_BUGS=(
    "KAFKA-15583 writes-below-min-insync-are-refused"
    "KAFKA-9491 follower-behind-retention-starts-over"
    "KAFKA-5231 paused-producer-is-fenced"
    "KIP-848 partition-changes-hands-after-revocation"
    "KIP-996 returning-voter-does-not-depose-leader"
    "lost-timeout abandoned-transaction-times-out"
)

# Its arguments are the program, the simulator, and the scenarios.
holds_in_simulator() {
    local run=("$1" run --world "$2" --no-report) out=$work/$2 files pair copy
    mapfile -t files < <(tests/interop/runner/rotation.py "${@:3}")
    "${run[@]}" "${files[@]}" --seed "$first_seed" --no-fail-fast --out "$out" || return 1
    for pair in "${HOSTED_BUGS[@]}"; do
        "${run[@]}" --bug "${pair% *}" "${pair#* }" --seeds 0..20 --out "$out"
        [[ $? -eq 100 ]] || { echo "$2 does not catch ${pair% *}" && return 1; }
    done
    for copy in a b; do
        "${run[@]}" pipeline-processes-each-record-exactly-once --seed 7 --out "$out/$copy" || return 1
    done
    cmp "$out"/{a,b}/latest/history.jsonl
}

builds[simulator_examples]=none
# The examples for turmoil and madsim build and pass outside the workspace.
part_simulator_examples() {
    rows 1 each_of_todays simulator_example turmoil madsim
}

simulator_example() (
    scratch=$(mktemp -d) source=$PWD/sim/$1
    trap 'rm -rf "$scratch"' EXIT
    export CARGO_TARGET_DIR=$scratch/target CARGO_PROFILE_DEV_DEBUG=false
    cp -r rust-toolchain.toml "$source/example" "$scratch" && cd "$scratch/example" || exit 1
    sed -i "s|path = \"..\"|path = \"$source\"|" Cargo.toml
    cargo test --quiet || exit 1
    # Without the cfg, madsim's example must fail with the remedy.
    [[ $1 != madsim ]] || { ! RUSTFLAGS='' cargo test --quiet 2>log && grep -F 'build with RUSTFLAGS' log; }
)
