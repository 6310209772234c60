# Finds every planted bug, and requires that its plan holds without it. .ci/run uses pinned plans, and .ci/nightly searches.

# A plan for each planted bug. Its first line names the property that the bug violates.
readonly PINNED=tests/planted

# For each planted bug, seeds and a scenario that find it fast. `tribunal bench zoo` measures hunts that do not know which
# bug is planted; this step only guards against regressions, in bounded time.
declare -rA KNOWN=(
    [KIP-101]="0..30 fast-failovers-lose-nothing-by-lookup-truncation"
    [KIP-279]="0..30 slow-followers-do-not-diverge-in-quick-elections"
    [KIP-320-isr]="0..60 stale-followers-stay-out-of-isr"
    [KIP-320-truncation]="0..30 late-leader-does-not-guide-truncation"
    [KIP-360]="0..10 retried-batches-are-appended-once"
    [KIP-447]="0..20 late-commit-of-a-zombie-is-refused"
    [KIP-841]="0..5 fenced-broker-stays-out-of-isr"
    [KIP-903]="0..40 old-fetch-does-not-readmit-wiped-broker"
    [KIP-996]="0..5 returning-voter-does-not-depose-leader"
    [KAFKA-4529]="0..20 compaction-amid-failures-keeps-newest-records"
    [KAFKA-5231]="0..10 paused-producer-is-fenced"
    [KAFKA-5376]="0..10 transactions-amid-failures-are-atomic"
    [KAFKA-8351]="0..10 compaction-keeps-outcomes-of-transactions"
    [KAFKA-9144]="0..20 replaced-coordinator-ends-no-transaction"
    [early-offsets]="0..10 pipeline-processes-each-record-exactly-once"
    [redpanda-5090]="0..20 coordinator-loss-amid-a-commit-keeps-its-outcome"
    [early-retention]="0..5 retention-amid-failures-deletes-only-old-records"
    [rackless-snapshot]="0..5 returning-broker-catches-up-by-a-snapshot"
    [lost-timeout]="0..10 abandoned-transaction-times-out"
    [redpanda-6018]="0..10 committed-transaction-outlives-its-coordinator"
    [KAFKA-7164]="0..30 killed-leader-truncates-unreplicated-records"
    [KAFKA-9491]="0..5 follower-behind-retention-starts-over"
    [KAFKA-8500]="0..20 second-instance-fences-the-first"
    [KAFKA-17306]="0..10 compacted-members-survive-failovers"
    [KIP-848]="0..10 partition-changes-hands-after-revocation"
    [KAFKA-9801]="0..60 static-member-returns-amid-rebalance"
    [KAFKA-10284]="0..20 static-members-survive-coordinator-failover"
    [KAFKA-13636]="0..20 offsets-outlive-a-long-rebalance"
    [KAFKA-10706]="0..60 empty-epoch-does-not-block-followers"
    [KAFKA-10778]="0..10 failed-disk-moves-its-leaders"
    [KAFKA-15583]="0..10 writes-below-min-insync-are-refused"
    [early-commit]="0..10 failed-records-become-dead-letters"
    [dropped-poll]="0..5 failed-records-become-dead-letters"
    [keyless-letter]="0..5 failed-records-become-dead-letters"
    [swallowed-failure]="0..10 unwritten-dead-letters-hold-their-records"
    [forgotten-keys]="0..10 dead-letters-keep-the-order-of-keys"
    [blocking-backoff]="0..5 long-waits-keep-a-listener-in-its-group"
    [bare-letter]="0..5 failed-records-become-dead-letters"
    [dual-write]="0..20 outbox-survives-crashes-of-its-application"
    [update-before-send]="0..10 outbox-survives-crashes-of-its-application"
    [swallowed-delivery]="0..5 failed-messages-are-stored-and-sent-again"
    [overtaking-message]="0..20 pollers-share-one-outbox"
    [two-pollers]="0..5 pollers-share-one-outbox"
    [early-retry]="0..5 retry-topics-delay-no-other-record"
    [endless-retry]="0..5 retry-topics-delay-no-other-record"
    [extra-attempt]="0..5 failed-records-become-dead-letters"
    [no-backoff]="0..5 failed-records-become-dead-letters"
    [lost-producers]="0..30 retried-batches-are-appended-once"
    [KAFKA-13194]="0..20 compaction-amid-failures-keeps-newest-records"
    [registry-early-answer]="0..10 registries-share-one-topic"
    [registry-id-twice]="0..10 registries-share-one-topic"
    [registry-latest-only]="0..30 registries-share-one-topic"
    [registry-stale-cache]="0..30 registries-share-one-topic"
    [registry-stale-leader]="0..30 replaced-registry-leader-changes-no-answer"
    [registry-stale-start]="0..10 registries-share-one-topic"
    [registry-version-reused]="0..10 registries-share-one-topic"
    [vote-persistence]="0..400 voter-keeps-its-vote-across-power-loss"
)
# Further searches, tried in turn, the short ones first: seeds, and scenarios (without names, all scenarios).
readonly BUG_SEARCHES=(
    "0..30 fast-failovers-lose-nothing-by-lookup-truncation fast-failovers-lose-nothing-by-fetch-truncation stale-leaders-do-not-guide-truncation
        stale-followers-stay-out-of-isr voter-keeps-its-vote-across-power-loss survivable-faults-lose-nothing"
    "0..5"
    "30..2000 fast-failovers-lose-nothing-by-lookup-truncation fast-failovers-lose-nothing-by-fetch-truncation stale-leaders-do-not-guide-truncation
        stale-followers-stay-out-of-isr voter-keeps-its-vote-across-power-loss"
)

# Prints the properties that the runs on standard input have violated, one on a line.
violated() {
    python3 -c '
import json, sys
for line in map(json.loads, sys.stdin):
    if line["type"] == "run":
        for violation in line["violations"]:
            print(violation["property"])'
}

# Prints the JSON line of the first run that a bug fails. If a property is named too, the run must violate that one.
first_find() {
    local bug=$1 property=${2:-} search seeds scenarios status line
    for search in ${KNOWN[$bug]:+"${KNOWN[$bug]}"} "${BUG_SEARCHES[@]}"; do
        read -r -d '' -a scenarios <<<"$search" || true
        seeds=${scenarios[0]}
        scenarios=("${scenarios[@]:1}")
        status=0
        "$release" run "${scenarios[@]}" --bug "$bug" --seeds "$seeds" ${property:+--no-fail-fast} --no-report --out "$work/$bug" \
            --message-format json >"$work/bug.jsonl" || status=$?
        [[ $status -eq 100 ]] || continue
        # Exit code 100 also means a scenario that missed its expectations, which is no find.
        while read -r line; do
            if [[ -z $property ]] || grep -qxF "$property" <<<"$(violated <<<"$line")"; then
                echo "$line"
                return
            fi
        done < <(grep '"verdict":"violated"' "$work/bug.jsonl")
    done
    echo "$bug: not found${property:+ by $property}" >&2
    return 1
}

# Requires that a bug is found, that its replay command repeats the run, and that the same plan holds without the bug.
found() {
    local bug=$1 status line command folder hash again
    line=$(first_find "$bug") || return 1
    hash=$(field trace_hash <<<"$line")
    folder=$(field folder <<<"$line")
    read -ra command <<<"$(field replay <<<"$line")"
    status=0
    "$release" "${command[@]:1}" --no-report --out "$work/replay" --message-format json >"$work/replay.jsonl" || status=$?
    [[ $status -eq 100 ]] || { echo "$bug: ${command[*]}: exit code $status" && return 1; }
    again=$(grep '"type":"run"' "$work/replay.jsonl" | field trace_hash)
    [[ $again == "$hash" ]] || { echo "$bug: trace $hash, replayed $again" && return 1; }
    "$release" run "$folder/plan.toml" --no-report --out "$work/without" >"$work/without.txt" ||
        { cat "$work/without.txt" && echo "$bug: the plan fails without the bug too" && return 1; }
    printf '%-20s %s seed %s, trace %s, replayed\n' "$bug" "$(field scenario <<<"$line")" "$(field seed <<<"$line")" "$hash"
}

planted_bugs() {
    "$release" list bugs --message-format json | grep -v '"checker-bug"' | field name
}

# Calls a function for each planted bug, also after a failure.
for_each_bug() {
    local bugs bug status=0
    bugs=$(planted_bugs)
    [[ -n $bugs ]] || { echo "this build lists no planted bugs" && return 1; }
    for bug in $bugs; do
        "$1" "$bug" || status=1
    done
    return "$status"
}

pinned_property() {
    sed -n "1s/^# $1 violates \(.*\)\.$/\1/p" "$PINNED/$1.toml"
}

# Requires that a bug violates the named property in its pinned plan, and that the plan holds without the bug. Another property
# does not count, because it would hide a check that has become weaker.
found_at_pin() {
    local bug=$1 plan=$PINNED/$1.toml property properties status=0
    local run=("$release" run "$plan" --no-report --out "$work/pinned" --message-format json)
    [[ -f $plan ]] || { echo "$bug: there is no $plan; run .ci/pin-bugs.sh" && return 1; }
    property=$(pinned_property "$bug")
    [[ -n $property ]] || { echo "$bug: $plan does not begin with \"# $bug violates PROPERTY.\"" && return 1; }
    "${run[@]}" --bug "$bug" >"$work/pinned.jsonl" || status=$?
    properties=$(violated <"$work/pinned.jsonl")
    if [[ $status -ne 100 ]] || ! grep -qxF "$property" <<<"$properties"; then
        echo "$bug: $plan does not violate $property (exit code $status). If only its trace has changed, run .ci/pin-bugs.sh"
        return 1
    fi
    "${run[@]}" >"$work/pinned.jsonl" || { echo "$bug: $plan does not hold without the bug (exit code $?)" && return 1; }
    printf '%-24s %s\n' "$bug" "$property"
}

pinned_bugs() {
    for_each_bug found_at_pin && despite_excuses harms
}

# Requires that harm is still reported when random causes of excuses are added.
despite_excuses() {
    tests/interop/install.sh python_clients &&
        python3 "$PINNED/excuses.py" "$release" "$work/excuses" "$@" --python "$(realpath -m "$target/interop/python/bin")/python3"
}
