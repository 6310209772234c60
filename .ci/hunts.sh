# The catalog, and hunts.

# Every built-in file holds with one seed.
catalog_holds_once() {
    "$release" run --seeds 0..1 --no-fail-fast --check-refinement --no-report --out "$work/catalog"
}

# A hunt without a planted bug finds nothing in drawn scenarios, rare paths and the catalog. Every step of a replica is
# checked against the model of KIP-320.
hunt_finds_nothing() {
    "$release" hunt --seeds "$1" --check-refinement --no-report --out "$work/hunt" --regressions "$work/hunt-regressions"
}
