# The catalog, and hunts.

# The catalog holds, and each of its faults strikes in some run. So does the sweep over the steps of a commit.
catalog_holds() {
    "$release" run --no-fail-fast --check-refinement --out "$work/catalog" | tee "$work/catalog.txt" || return 1
    ! grep -q '^warning' "$work/catalog.txt" || return 1
    "$release" sweep commit-survives-a-crash-at-each-step --out "$work/steps"
}

# Every built-in file holds with one seed.
catalog_holds_once() {
    "$release" run --seeds 0..1 --no-fail-fast --check-refinement --no-report --out "$work/catalog"
}

# A hunt finds a planted bug that it is not told about, shrinks the find and replays it.
demonstration() {
    "$release" demo --planted-bug
}

# A hunt without a planted bug finds nothing in drawn scenarios, rare paths and the catalog. Every step of a replica is
# checked against the model of KIP-320.
hunt_finds_nothing() {
    "$release" hunt --seeds "${1:-0..2000}" --check-refinement --no-report --out "$work/hunt" --regressions "$work/hunt-regressions"
}

# Hunts soon find the bugs that need a replica which is several leader epochs behind.
hunts_find_stale_epochs() {
    local bug status
    for bug in KIP-320-isr KIP-320-truncation KAFKA-7164; do
        status=0
        "$release" hunt --bug "$bug" --seeds 0..600 --fail-fast --no-shrink --no-report --out "$work/hunt-$bug" || status=$?
        [[ $status == 100 ]] || { echo "the hunt for $bug exits $status" && return 1; }
    done
}

# A find shrinks to the same file in another process and in a debug build, and replays to the same trace.
same_shrinks() {
    local build n=0 file debug=$target/debug/tribunal
    debug_build && rm -rf "$work"/small-* || return 1
    for build in "$release" "$release" "$debug"; do
        n=$((n + 1))
        "$build" hunt --seeds 0..32 --bug KIP-101 --fail-fast --out "$work/shrink-$n" \
            --regressions "$work/small-$n" >"$work/shrink-$n.txt" && return 1
        (cd "$work/small-$n" && sed 's/small-[0-9]*\|shrink-[0-9]*//g' ./*.toml) >"$work/small-$n.toml"
        cmp "$work/small-1.toml" "$work/small-$n.toml" || return 1
    done
    for file in "$work"/small-1/*.toml; do
        for build in "$release" "$debug"; do
            "$build" replay "$file" --out "$work/small-replay" >"$work/replay.txt" && return 1
            grep -q identical "$work/replay.txt" || { cat "$work/replay.txt" && return 1; }
        done
    done
}
