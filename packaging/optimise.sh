#!/usr/bin/env bash
# Builds the binary of the packages with profile-guided optimisation, and prints its path: packaging/optimise.sh
set -euo pipefail
cd "$(dirname "$0")/.."
exec 3>&1 >&2

target=${CARGO_TARGET_DIR:-target} host=$(rustc --print host-tuple)
# Cargo would write the profile `dist` to target/dist, among the packages.
mkdir -p "$target/dist-build"
build=$(cd "$target/dist-build" && pwd)
binary=$build/$host/dist/tribunal runs=$build/runs

# With --target, build scripts and macros do not get the flag.
compile() {
    CARGO_ENCODED_RUSTFLAGS=$1 CARGO_PROFILE_DIST_DEBUG=false \
        cargo build --profile dist --locked --target "$host" --target-dir "$build"
}

traces() {
    "$1" run --seeds 0..1 -j 1 --no-fail-fast --no-report --out "$runs" --message-format json | grep -o '"trace_hash":"[^"]*"'
}

rustup component add llvm-tools
rm -rf "$runs"
compile "-Cprofile-generate=$runs/profiles"
"$binary" run --seeds 1..2 -j 1 --no-report --out "$runs" >/dev/null
"$binary" run scenarios/bench/standard.toml --seeds 1000..1020 -j 1 --out "$runs" >/dev/null
"$binary" hunt --seeds 0..200 -j 1 --out "$runs"
# Code that no training run executes is optimised for size, so the model checker and real brokers get one too.
"$binary" check replica --out "$runs"
# A process that is killed writes no profile.
"$binary" run rolling-restart-loses-nothing --world processes --seed 0 --out "$runs"
"$(rustc --print target-libdir)/../bin/llvm-profdata" merge "$runs/profiles" -o "$build/runs.profdata"
compile "-Cprofile-use=$build/runs.profdata"

cargo build --release --locked
expected=$(traces "$target/release/tribunal") found=$(traces "$binary")
[[ $found == "$expected" ]] || { echo "error: $binary and the release build have different traces" && exit 1; }
rm -rf "$runs"
echo "$binary" >&3
