# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# The lines of the broker, the client and the patterns that a hunt executes.

readonly LEAST_COVERAGE=90 COVERAGE_SEEDS=0..1000
# The other crates under broker/ need real sockets, are generated, or belong to applications and the schema registry.
readonly COVERED_CRATES=(client common controller coordinator core groups log patterns patterns/app patterns/outbox quorum records
    replica transactions)

builds[coverage]=none
alone+=(coverage)
part_coverage() {
    local build=$target/coverage llvm
    rustup component add llvm-tools
    llvm=$(rustc --print target-libdir)/../bin
    # Build scripts write profiles too.
    LLVM_PROFILE_FILE=/dev/null RUSTFLAGS=-Cinstrument-coverage cargo build --profile test --locked --target-dir "$build"
    # Threads would contend for the counters, so each half has a process.
    covered_hunt "$build/debug/tribunal" 1 &
    covered_hunt "$build/debug/tribunal" 2
    wait $!
    "$llvm/llvm-profdata" merge --sparse "$work"/*.profraw -o "$work/hunt.profdata"
    "$llvm/llvm-cov" export --format lcov --instr-profile "$work/hunt.profdata" "$build/debug/tribunal" >"$work/lcov.info"
    check coverage_table "$work/lcov.info"
}

covered_hunt() {
    LLVM_PROFILE_FILE=$work/$2.profraw "$1" hunt --seeds "$COVERAGE_SEEDS" --partition "hash:$2/2" -j 1 --no-report --no-shrink --out "$work/$2"
}

# Prints each crate's share of executed lines, and fails if the total is too low.
coverage_table() {
    awk -F '[:,]' -v least="$LEAST_COVERAGE" -v crates="${COVERED_CRATES[*]}" '
        /^SF:/ { crate = $2; sub(/.*\/broker\//, "", crate); sub(/\/src\/.*/, "", crate) }
        /^DA:/ { lines[crate]++; hit[crate] += $3 > 0 }
        END {
            count = split(crates, names, " ")
            for (n = 1; n <= count; n++) {
                crate = names[n]
                if (!lines[crate]) { print "no lines of " crate; exit 1 }
                printf "%-16s %5d of %5d  %5.1f%%\n", crate, hit[crate], lines[crate], 100 * hit[crate] / lines[crate]
                all += lines[crate]; executed += hit[crate]
            }
            printf "%-16s %5d of %5d  %5.1f%%\n", "all", executed, all, 100 * executed / all
            exit 100 * executed < least * all
        }' "$1"
}
