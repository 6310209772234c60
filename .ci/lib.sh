# shellcheck shell=bash disable=SC2154
# Functions for all steps. .ci/run sources this file, and sets `work` (a scratch folder), and `release` (the binary).

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

# Runs a step: its title, and its command.
step() {
    local what=$1 TIMEFORMAT='%0R %0U %0S' status=0 real user system
    local measured=$work/time-$BASHPID
    shift
    printf '\n== %s\n' "$what"
    # Only the output of `time` goes to the file. The command keeps its standard error.
    { time { "$@" 2>&3 3>&- || status=$?; }; } 3>&2 2>"$measured"
    [[ $status -eq 0 ]] || fail "$what"
    read -r real user system < <(tail -n 1 "$measured")
    printf -- '-- %s: %d s, CPU %d + %d s\n' "$what" "$real" "$user" "$system"
    printf '%7d %7d  %s\n' "$real" $((user + system)) "$what" >>"$work/step-times"
}

# Prints the times of all steps, slowest first. Steps run beside each other, so their real times add up to more than the run's.
step_times() {
    printf '\n%7s %7s  %s\n' "real s" "CPU s" step
    sort -rn "$work/step-times"
}

# Runs a function beside the following steps, until `joined`: its title, its niceness, and its name.
declare -A beside_pids=()
beside() {
    local what=$1 niceness=$2 name=$3 started=$SECONDS
    printf '\n== beside what follows: %s\n' "$what"
    # The step gets a process group of its own, so that it can be killed together with its children.
    set -m
    {
        local pid=$BASHPID
        # This fails if the whole run is nicer already. No result depends on it.
        renice -n "$niceness" -p "$pid" >/dev/null || true
        printf '\n== %s\n' "$what"
        "$name" || fail "$what"
        printf -- '-- %s: %d s, beside other steps\n' "$what" $((SECONDS - started))
    } &>"$work/$name.log" &
    beside_pids[$name]=$!
    set +m
}

# Waits for a function of `beside` and prints its output. If it failed, the run fails here.
joined() {
    local status=0
    wait "${beside_pids[$1]}" || status=$?
    unset "beside_pids[$1]"
    cat "$work/$1.log"
    [[ $status -eq 0 ]] || exit 1
}

# Kills the functions of `beside` that still run.
end_beside() {
    local pid
    for pid in "${beside_pids[@]}"; do
        kill -- "-$pid" 2>/dev/null || true
    done
}

# Prints the value of a string field that occurs once in a line of JSON.
field() {
    sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p"
}
