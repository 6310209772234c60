# shellcheck shell=bash
# Tools: installation, downloads and builds.

tools() {
    command -v cargo >/dev/null || fail "there is no cargo: install Rust from https://rustup.rs"
    command -v cc >/dev/null || fail "there is no C compiler: apt-get install build-essential"
    for component in rustfmt clippy; do
        cargo "${component/rustfmt/fmt}" --version >/dev/null 2>&1 || rustup component add "$component" || return 1
    done
    cargo --version
    rustc --version
}

# Fetches clients and Apache Kafka, Chromium and a Python environment. It waits for the network while the compiler works.
fetch() {
    tests/interop/install.sh && tests/interop/install.sh postgresql suite_clients && bash tests/reports/install.sh "$work/venv"
}

# Installs a version of a subcommand of Cargo. A debug build takes a third of the time.
cargo_tool() {
    cargo "$1" --version 2>/dev/null | grep -q " $2$" || cargo install --quiet --locked --debug "cargo-$1@$2"
}

nightly_runner() {
    "${LINTERS_HOME:-${CARGO_TARGET_DIR:-target}/linters}/python/bin/python" -B -m pytest -q -p no:cacheprovider tests/nightly
}

release_build() {
    cargo build --release --locked
}

# The tests, the command line and the judges' programs. A second call waits for the first.
debug_build() {
    cargo build --profile test --workspace --all-targets --locked
}
