#!/usr/bin/env bash
# Installs what is missing and builds what is judged, then runs the judges: tests/interop/run.sh [JUDGE…] [--against kafka] [--seed N]
# TRIBUNAL names another binary to judge; the judges' own programs must then be beside it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
"$here/install.sh"
if [[ " $* " == *" suites "* ]]; then "$here/install-suites.sh" librdkafka; fi
if [[ " $* " == *" rskafka "* ]]; then "$here/install-suites.sh" rskafka; fi
if [[ -z "${TRIBUNAL:-}" ]]; then (cd "$here/../.." && cargo build --quiet --release --locked && cargo build --quiet --release --locked -p tribunal-frames); fi
# `dock` also replays with the debug build. The tests build it with the features that they have anyway.
if [[ -z "${TRIBUNAL:-}" && ($# -eq 0 || " $* " == *" dock "*) ]]; then (cd "$here/../.." && cargo test --quiet --workspace --locked --no-run --test command_line); fi
exec "${INTEROP_HOME:-$here/../../target/interop}/python/bin/python" "$here/runner/run.py" "$@"
