#!/usr/bin/env bash
# Runs the tests that `cargo test` leaves out because each takes several CPU seconds: .ci/long-tests.sh
# They are found by the reason in their `ignore` attribute, because the test harness cannot select by it. REASON=slow or REASON=search
# selects those of .ci/nightly.
set -euo pipefail
cd "$(dirname "$0")/.."

marked=$(git grep -h -A1 -F "#[ignore = \"${REASON:-long};" -- '*.rs')
mapfile -t names < <(sed -n 's/.*fn \([a-z0-9_]*\)(.*/\1/p' <<<"$marked")
if [[ ${#names[@]} -ne $(grep -cF '#[ignore' <<<"$marked") ]]; then
    echo "the ignore attribute of a long test must stand directly above its fn" >&2
    exit 1
fi
cargo test --workspace --locked --tests --no-fail-fast -- --ignored "${names[@]}" "$@"
