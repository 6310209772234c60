# The model checker: exhaustive searches of its configurations, and counterexamples that the kernel repeats.

# Requires that these configurations hold and have the number of states in their files.
configurations() {
    "$release" check "$@" --out "$work/checks" --message-format json >"$work/checks.jsonl" || { cat "$work/checks.jsonl"; return 1; }
    if grep -v '"result":"held"' "$work/checks.jsonl"; then return 1; fi
    # "distinct_states":N,… "known_states":N
    while read -r line; do
        [[ $line =~ \"distinct_states\":([0-9]+) ]] && local states=${BASH_REMATCH[1]}
        [[ $line =~ \"known_states\":([0-9]+) ]] || return 1
        [[ ${BASH_REMATCH[1]} == "$states" ]] || { echo "another number of states: $line"; return 1; }
    done <"$work/checks.jsonl"
}

# The files of whole brokers, whose states take a hundred times as long as those of parts.
of_whole_brokers() {
    grep -l '^machines = "brokers"' model/checker/checks/*.toml
}

# Requires that these configurations hold in their first states, in each of their variants too.
first_states() {
    # A search that its limit has ended is inconclusive, so the results count and not the exit code.
    "$release" check "${@:2}" --order breadth --limit "$1" --out "$work/checks" --message-format json >"$work/first.jsonl" || true
    [[ $(grep -cE '"result":"(held|limit)"' "$work/first.jsonl") == $(($# - 1)) ]] || { cat "$work/first.jsonl"; return 1; }
}

whole_brokers() {
    local files
    mapfile -t files < <(of_whole_brokers)
    first_states 100 "${files[@]}" && echo "${#files[@]} configurations of whole brokers hold in their first states"
}

# Requires the state counts of those configurations of parts whose `states` match this pattern.
configurations_with_states() {
    local files
    mapfile -t files < <(grep -lE "^states = $1\$" model/checker/checks/*.toml | grep -vxFf <(of_whole_brokers))
    [[ ${#files[@]} -gt 0 ]] && configurations "${files[@]}" || return 1
    echo "${#files[@]} configurations hold, and have their recorded numbers of states"
}

# The configurations of parts that record fewer than 100,000 states.
small_configurations() {
    configurations_with_states '[0-9_]{1,6}'
}

# Requires that a counterexample breaks the same property in the kernel.
counterexamples() {
    local check bug status
    while read -r check bug; do
        status=0
        "$release" check "$check" --bug "$bug" --out "$work/checks" >/dev/null || status=$?
        [[ $status == 100 ]] || { echo "check $check --bug $bug exits $status"; return 1; }
        status=0
        "$release" replay "$work/checks/$check/plan.toml" || status=$?
        [[ $status == 100 ]] || { echo "replay of $bug exits $status"; return 1; }
    done <<'END'
replica KIP-101
replica KIP-497
quorum-3-lost-vote vote-persistence
controller KAFKA-10706
producer lost-producers
group-848 KIP-447
group-classic KIP-447
transaction KAFKA-9144
replica-alternating-leaders KIP-279
replica-late-leader KIP-320-truncation
replica-late-follower KIP-320-isr
reassignment-new-epoch KAFKA-7164
delete-records KAFKA-9491
min-insync-change stale-eligible-leader
leader-changes KIP-101
END
}
