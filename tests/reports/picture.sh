#!/usr/bin/env bash
# Makes the pictures of the manual in reports/pictures: the top of the tutorial's report, the chart of a post-mortem, a comparison
# and a sweep. It needs Chromium.
# Usage: picture.sh TRIBUNAL
set -euo pipefail
tribunal=$(realpath "$1")
repository=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# Saves the scenario that a page of the manual shows under this name.
save_scenario() {
    awk -v title="# $1" '$0 == title { found = 1 } found && /^```/ { exit } found' "$repository/$2" >"$1"
}

save_scenario orders.toml docs/start.md
# The run loses records, so it exits with 100.
"$tribunal" run orders.toml --seed 0 --out runs >/dev/null || [[ $? == 100 ]]
chromium --headless --no-sandbox --disable-gpu --no-first-run --disable-background-networking --hide-scrollbars \
    --user-data-dir=profile --window-size=1170,1180 --virtual-time-budget=2000 \
    --screenshot="$repository/reports/pictures/report.png" runs/latest/report.html

save_scenario incident.toml docs/plots.md
"$tribunal" run incident.toml --seed 0 --out runs >/dev/null
"$tribunal" report runs/latest --topic orders --from 5s --to 45s --png --out charts >/dev/null
cp charts/latency.png "$repository/reports/pictures/latency.png"

save_scenario failover.toml README.md
sed 's/"failover"/"eager"/' failover.toml >eager.toml
echo 'cluster = { session_timeout = "3s" }' >>eager.toml
"$tribunal" compare failover.toml eager.toml --png >/dev/null
cp target/tribunal/compare/charts/availability.png "$repository/reports/pictures/comparison.png"

"$tribunal" sweep failover-follows-session-timeout --png >/dev/null
cp target/tribunal/sweeps/failover-follows-session-timeout/charts/failover.png "$repository/reports/pictures/failover.png"
