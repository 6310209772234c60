#!/usr/bin/env bash
# Makes reports/pictures/report.png, the top of the report of the tutorial's scenario, and latency.png, the chart of a post-mortem.
# It needs Chromium.
# Usage: picture.sh TRIBUNAL
set -euo pipefail
tribunal=$(realpath "$1")
repository=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

awk '/^# orders.toml$/ { found = 1 } found && /^```/ { exit } found' "$repository/docs/start.md" >orders.toml
# The run loses records, so it exits with 100.
"$tribunal" run orders.toml --seed 0 --out runs >/dev/null || [[ $? == 100 ]]
chromium --headless --no-sandbox --disable-gpu --no-first-run --disable-background-networking --hide-scrollbars \
    --user-data-dir=profile --window-size=1170,1180 --virtual-time-budget=2000 \
    --screenshot="$repository/reports/pictures/report.png" runs/latest/report.html

awk '/^# incident.toml$/ { found = 1 } found && /^```/ { exit } found' "$repository/docs/plots.md" >incident.toml
"$tribunal" run incident.toml --seed 0 --out runs >/dev/null
"$tribunal" report runs/latest --topic orders --from 5s --to 45s --png --out charts >/dev/null
cp charts/latency.png "$repository/reports/pictures/latency.png"
