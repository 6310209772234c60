# shellcheck shell=bash
# The cluster inside turmoil and madsim. turmoil's own tests are part of `cargo test`.

readonly MADSIM=(--package tribunal-madsim --locked --target-dir "${CARGO_TARGET_DIR:-target}/madsim"
    --config "build.rustflags=['--cfg','madsim']")
# Without the cfg the crate is empty, so no other step of .ci/run compiles it.
# The feature `cli` adds one short file and all dependencies of the command line, so only .ci/nightly builds it.
madsim_lints() {
    cargo clippy "${MADSIM[@]}" --all-targets --features planted-bugs --no-deps -- -D warnings
}
