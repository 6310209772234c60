# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# Fuzzing of every decoder of foreign bytes, by coverage-guided mutation of the committed seeds.

readonly FUZZ_SECONDS=25
readonly FUZZ_TARGETS=(batches frames metadata_records requests responses scenarios schemas workloads)

builds[fuzzing]=none
# The tests run the committed seeds and random inputs through the same code.
part_fuzzing() {
    cargo_tool fuzz 0.13.2
    build_fuzz
    check fuzz
}

# Fuzzes one target, from its seeds, for a bounded time.
fuzz_target() {
    local log=$work/fuzz-$1.log corpus=$work/corpus/$1
    local seeds=broker/protocol/fuzz/seeds/$1
    [[ $1 != scenarios ]] || seeds=scenarios/catalog
    mkdir -p "$corpus"
    if ! "$work/fuzz/$1" "$corpus" "$seeds" -max_total_time="$FUZZ_SECONDS" -seed="$DAY" \
        -max_len=4096 -rss_limit_mb=512 -artifact_prefix="$work/" -print_final_stats=1 &>"$log"; then
        tail -n 40 "$log"
        # Prints the failing input. `cargo fuzz run --sanitizer none TARGET FILE` repeats it.
        sed -n 's/^Base64: /input, in base64: /p' "$log"
        return 1
    fi
    printf '%s: %s inputs, %s\n' "$1" "$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")" \
        "$(grep -o 'cov: [0-9]*' "$log" | tail -n 1)"
}

build_fuzz() {
    local name build=$target/fuzz
    # Safe Rust needs no address sanitizer, and so no nightly compiler. The targets look for panics and excessive memory.
    (cd broker/protocol && cargo fuzz build --sanitizer none --codegen-units 16 --target-dir "$build") || return 1
    mkdir -p "$work/fuzz"
    for name in "${FUZZ_TARGETS[@]}"; do
        cp "$(find "$build" -type f -name "$name" -path '*/release/*' -perm -u+x | head -n 1)" "$work/fuzz/" ||
            return 1
    done
}

fuzz() {
    local name pid pids=()
    for name in "${FUZZ_TARGETS[@]}"; do
        fuzz_target "$name" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || return 1
    done
}
