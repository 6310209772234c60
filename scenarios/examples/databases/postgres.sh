#!/usr/bin/env bash
# A PostgreSQL server in a run's folder: postgres.sh start SQL | query SQL | stop
# It listens only on a socket in that folder, so trials can run in parallel.
set -euo pipefail

# Debian keeps the server's programs off the PATH.
for bin in /usr/lib/postgresql/*/bin; do PATH=$bin:$PATH; done
export PGDATA=${TMPDIR:?}/postgres
cd "$TMPDIR"

# PostgreSQL refuses to run as root.
as_owner() {
    if [[ $EUID -eq 0 ]]; then setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"; else "$@"; fi
}

query() {
    psql --no-psqlrc --tuples-only --no-align --host "$PGDATA" --username postgres --dbname postgres --command "$1"
}

case $1 in
start)
    command -v initdb >/dev/null || { echo "install the package postgresql, of Debian or conda-forge" >&2; exit 1; }
    mkdir -m 700 "$PGDATA"
    [[ $EUID -ne 0 ]] || chown nobody "$PGDATA"
    as_owner initdb --no-sync --no-locale --encoding UTF8 --auth trust --username postgres
    as_owner pg_ctl start --options "-F -h '' -k '$PGDATA'"
    query "$2"
    ;;
query) query "$2" ;;
stop) [[ ! -e $PGDATA/postmaster.pid ]] || as_owner pg_ctl stop --mode immediate ;;
*) echo "usage: $0 start SQL | query SQL | stop" >&2; exit 2 ;;
esac
