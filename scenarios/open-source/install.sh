#!/usr/bin/env bash
# Installs the Python, Node.js and Go programs of this folder: install.sh FOLDER
# To use them, add FOLDER/bin to PATH, and set NODE_PATH to FOLDER/node_modules.
# PYTHON names the interpreter. Bytewax has no build for one after 3.12.
set -euo pipefail
to=$(realpath -m "${1:?give the folder to install into}")
cd "$(dirname "$0")"

"${PYTHON:-python3.12}" -m venv "$to"
"$to/bin/pip" --quiet --disable-pip-version-check install -r requirements.txt
npm install --loglevel=error --ignore-scripts --no-audit --no-fund --prefix "$to" kafkajs@2.2.4
export GOBIN=$to/bin CGO_ENABLED=0
go install -C watermill .
# The tags leave out Telegraf's other plugins, which are most of its code.
go install -tags custom,inputs.kafka_consumer,outputs.postgresql,parsers.json github.com/influxdata/telegraf/cmd/telegraf@v1.37.2
