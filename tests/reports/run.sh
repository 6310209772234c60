#!/usr/bin/env bash
# Tests reports as a reader sees them: figures are recomputed, pages open in a browser, exports open in their readers.
# Usage: run.sh TRIBUNAL [FILE…]. All files take about two minutes, without the installation.
set -euo pipefail
TRIBUNAL=$(realpath "$1")
export TRIBUNAL
cd "$(dirname "$0")"
venv=${TRIBUNAL_REPORTS_VENV:-../../target/reports-venv}
bash install.sh "$venv"
exec "$venv/bin/python" -m pytest -q -p no:cacheprovider "${@:2}"
