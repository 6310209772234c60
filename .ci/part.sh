#!/usr/bin/env bash
# What .ci/nightly calls for its parts: part.sh list | alone | build PART | run PART
# A part is a function `part_NAME` in .ci/parts. DAY is the number of days since 1970, and ALL_ROWS=1 turns off the rotation.
set -euo pipefail
cd "$(dirname "$0")/.."

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
release=$(realpath -m "${TRIBUNAL:-$target/release/tribunal}")
# `work` keeps what has failed, until the part runs again.
readonly target release work=$target/nightly/${2:-}
# No other day has the 100,000 seeds from this one on.
# shellcheck disable=SC2034 # The parts use it.
readonly first_seed=$((${DAY:-0} * 100000))
# The builds that each part needs, where that is not just the release build.
declare -A builds=()
# The parts that run alone, because they compare real times or keep all cores busy for long.
alone=()
unset ROTATION
for file in .ci/{lib,tools,bugs,checks,hunts,real,simulators}.sh .ci/parts/*.sh; do
    # shellcheck source=/dev/null
    source "$file"
done

# Runs one command of a part. If it fails, the part fails, but its other commands still run.
failures=()
check() {
    local what=${*//$PWD\//}
    # A command may end with a whole table.
    what=${what:0:130}
    local TIMEFORMAT="-- ${what//%/%%}: %0R s, CPU %0U + %0S s"
    printf '\n$ %s\n' "$what"
    time { "$@" || failures+=("$what"); }
}

# Runs a command like `check`, with only this many rows of each of its tables.
rows() {
    local -x ROTATION=
    [[ -n ${ALL_ROWS:-} ]] || ROTATION=$DAY:$1
    check "${@:2}"
}

# Calls a function with each of today's rows of a table, also after a failure. The words of a row are its arguments.
each_of_todays() {
    local chosen row words status=0
    chosen=$(tests/interop/runner/rotation.py "${@:2}") || return 1
    while read -r row; do
        read -ra words <<<"$row"
        echo "$1 $row"
        "$1" "${words[@]}" </dev/null || { echo "FAILED: $1 $row" && status=1; }
    done <<<"$chosen"
    return "$status"
}

case ${1:-} in
list) declare -F | sed -n 's/^declare -f part_//p' ;;
alone) echo "${alone[@]}" ;;
build)
    needed=${builds[$2]:-release}
    [[ $needed != *release* || -n ${TRIBUNAL:-} ]] || release_build
    [[ $needed != *tests* ]] || debug_build
    ;;
run)
    export TRIBUNAL=$release
    rm -rf "$work"
    mkdir -p "$work"
    "part_$2"
    [[ ${#failures[@]} -eq 0 ]] || { printf 'FAILED: %s\n' "${failures[@]}" && exit 1; }
    ;;
*) fail "usage: .ci/part.sh list | alone | build PART | run PART" ;;
esac
