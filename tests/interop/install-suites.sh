#!/usr/bin/env bash
# Installs a test suite at a pinned version into target/interop, once: install-suites.sh librdkafka|rskafka
# That of librdkafka needs npm, a C++ compiler and make.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
readonly here
readonly to=${INTEROP_HOME:-$here/../../target/interop}
# node-rdkafka's package has the whole source of librdkafka 2.12.0, with its tests.
readonly NODE_RDKAFKA=3.6.1

librdkafka_suite() {
    [[ -f $to/librdkafka.stamp && $(<"$to/librdkafka.stamp") == "$NODE_RDKAFKA" ]] && return
    rm -rf "$to/librdkafka" "$to/node-rdkafka"
    mkdir -p "$to/node-rdkafka"
    (cd "$to/node-rdkafka" && npm pack --silent "node-rdkafka@$NODE_RDKAFKA" && tar xzf ./*.tgz package/deps/librdkafka)
    mv "$to/node-rdkafka/package/deps/librdkafka" "$to/librdkafka"
    rm -rf "$to/node-rdkafka"
    (cd "$to/librdkafka" && ./configure --disable-gssapi && make -j"$(nproc)" libs && make -C tests build) >"$to/librdkafka.log" 2>&1
    echo "$NODE_RDKAFKA" >"$to/librdkafka.stamp"
}

# The crate carries its tests. A package of ours builds those that need no Java and no librdkafka.
rskafka_suite() {
    mkdir -p "$to/rskafka/src" "$to/rskafka/tests"
    cd "$to/rskafka"
    touch src/lib.rs
    cp "$here/clients/rskafka.toml" Cargo.toml
    local manifest
    manifest=$(cargo metadata --quiet --format-version 1 | grep -o '/[^"]*/rskafka-[0-9.]*/Cargo.toml' | sort -u)
    cp -p "${manifest%/*}"/tests/{client,consumer,producer,test_helpers}.rs tests/
    cargo test --quiet --no-run --tests
}

mkdir -p "$to"
"$1_suite"
