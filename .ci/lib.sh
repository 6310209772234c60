# Functions for all steps. .ci/run sources this file, and sets `work` (a scratch folder), `release` and `debug` (the binaries).

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

# Runs a step: its title, and its command.
step() {
    local what=$1 started=$SECONDS
    shift
    printf '\n== %s\n' "$what"
    "$@" || fail "$what"
    printf -- '-- %s: %d s\n' "$what" $((SECONDS - started))
}

# Runs a step beside the following ones, with the lowest priority, until `joined`. Only one at a time, because `end_beside` kills
# only `beside_pid`.
beside_pid=
beside() {
    local started=$SECONDS
    beside_what=$1
    shift
    printf '\n== beside what follows: %s\n' "$beside_what"
    # The step gets a process group of its own, so that it can be killed together with its children.
    set -m
    {
        local pid=$BASHPID
        renice -n 19 -p "$pid" >/dev/null
        "$@" || fail "$beside_what"
        printf -- '-- %s: %d s, beside other steps\n' "$beside_what" $((SECONDS - started))
    } &>"$work/beside.log" &
    beside_pid=$!
    set +m
}

# Waits for the step of `beside` and prints its output. If it failed, the run fails here.
joined() {
    local status=0
    wait "$beside_pid" || status=$?
    beside_pid=
    printf '\n== %s\n' "$beside_what"
    cat "$work/beside.log"
    [[ $status -eq 0 ]] || fail "$beside_what"
}

# Kills the step of `beside`, if it still runs.
end_beside() {
    if [[ -n $beside_pid ]]; then
        kill -- "-$beside_pid" 2>/dev/null || true
    fi
}

# Prints the value of a string field that occurs once in a line of JSON.
field() {
    sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"
}
