#!/usr/bin/env bash
# Installs what is missing and builds what is judged, then runs the judges: tests/interop/run.sh [JUDGE…] [--against kafka] [--seed N]
# TRIBUNAL names another binary to judge.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
"$here/install.sh"
if [[ " $* " == *" suites "* ]]; then "$here/install-suites.sh" librdkafka; fi
if [[ " $* " == *" rskafka "* ]]; then "$here/install-suites.sh" rskafka; fi
if [[ -z "${TRIBUNAL:-}" ]]; then (cd "$here/../.." && cargo build --quiet --release --locked); fi
exec "${INTEROP_HOME:-$here/../../target/interop}/python/bin/python" "$here/runner/run.py" "$@"
