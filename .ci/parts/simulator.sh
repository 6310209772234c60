# shellcheck shell=bash disable=SC2034,SC2154 # .ci/part.sh shares its variables with this file.
# The parts of .ci/nightly that check our brokers and clients in the simulator and in the model checker.

# Every regression and scenario holds at its own seeds, and each of its faults strikes in some run. So does the sweep over a commit.
part_catalog() {
    check catalog_holds
    check built_in_files_run
    check "$release" sweep commit-survives-a-crash-at-each-step --out "$work/steps"
}

catalog_holds() {
    "$release" run scenarios/regressions scenarios/catalog --no-fail-fast --check-refinement --no-report --out "$work/catalog" |
        tee "$work/catalog.txt" | grep -vE '^(PASS|  )' && ! grep '^warning' "$work/catalog.txt"
}

# In an empty folder, `run` takes as many runs from the files in the binary. A planted bug ends it early.
built_in_files_run() (
    cd "$work" || exit 1
    count=$(sed -n 's/^\([0-9,]*\) runs in .*/\1/p' catalog.txt)
    "$release" run --bug KAFKA-15583 --no-report >built-in.txt
    [[ $? -eq 100 ]] && grep -x "no file is named, so the built-in regressions and scenarios run: ${count//,/} runs" built-in.txt
)

builds[determinism]="release tests"
# The day's seed of each scenario holds, and has one trace in the release build and that of the tests. So has a shrunk failure.
part_determinism() {
    check same_traces "$target/debug/tribunal"
    check same_shrinks "$target/debug/tribunal"
}

# Prints what must not depend on the build: the scenario, seed, verdict and trace hash of each run.
trace_hashes() {
    "$@" --seed "$first_seed" --no-fail-fast --no-report --out "$work/traces" --message-format json | tee "$work/runs.jsonl" |
        grep '"type":"run"' | grep -oE '"(scenario|seed|verdict|trace_hash)":"[^"]*"' | paste - - - - ||
        { grep -v '"verdict":"held"' "$work/runs.jsonl" >&2 && return 1; }
}

# Compares another build with the release build, which runs each scenario twice in one process and with one job.
same_traces() {
    local files
    mapfile -t files < <(tests/interop/runner/rotation.py scenarios/catalog/*.toml)
    trace_hashes "$release" run "${files[@]}" --check-determinism -j 1 >"$work/first.txt" &&
        trace_hashes "$1" run "${files[@]}" | diff "$work/first.txt" - &&
        echo "$(wc -l <"$work/first.txt") runs have the same traces in $1"
}

# A failure shrinks to the same file in another process and in another build, and replays to the same trace.
same_shrinks() {
    local build n=0 file
    for build in "$release" "$release" "$1"; do
        n=$((n + 1))
        "$build" hunt --seeds 0..32 --bug KIP-101 --fail-fast --out "$work/shrink-$n" \
            --regressions "$work/small-$n" >"$work/shrink-$n.txt" && return 1
        # A build's id has its commit, which changes with the table of results too. The digest of the sources must be equal.
        sed -E 's/(small|shrink)-[0-9]*//g; /^tribunal = /s/\+[^.]*//' "$work/small-$n"/*.toml >"$work/small-$n.toml" || return 1
        cmp "$work/small-1.toml" "$work/small-$n.toml" || return 1
    done
    for file in "$work"/small-1/*.toml; do
        for build in "$release" "$1"; do
            "$build" replay "$file" --out "$work/small-replay" >"$work/replay.txt" && return 1
            grep -qE 'identical|with the same trace' "$work/replay.txt" || { cat "$work/replay.txt" && return 1; }
        done
    done
}

# The day's seeds find nothing in generated scenarios.
part_hunts() {
    check "$release" hunt --seeds "$first_seed..$((first_seed + 100000))" --budget 2m --check-refinement --no-report --no-shrink \
        --out "$work/hunt"
}

# Searches find the planted bugs anew, and hunts find some that they are not told about.
part_planted_bugs() {
    local bugs
    mapfile -t bugs < <(planted_bugs)
    rows 16 each_of_todays found "${bugs[@]}"
    check env -C "$work" "$release" demo --planted-bug
    # These need a replica that is several leader epochs behind.
    rows 1 each_of_todays hunt_finds KIP-320-isr KIP-320-truncation KAFKA-7164
}

hunt_finds() {
    "$release" hunt --bug "$1" --seeds 0..600 --fail-fast --no-shrink --no-report --out "$work/hunt-$1"
    [[ $? -eq 100 ]]
}

# Harm is still reported when the day's causes of excuses are added, and no excuse covers a cause that a setting forbids.
part_excused_defects() {
    rows 4 despite_excuses harms --seed "$DAY" --trials 12
    rows 8 despite_excuses planted --seed "$DAY" --trials 6
    rows 1 despite_excuses kafka --seed "$DAY" --trials 2
    rows 1 despite_excuses libraries --seed "$DAY" --trials 2
    check switches --seed "$DAY" --losses 96
}

# Ten times the size of a scenario costs at most twelve times the CPU time, in each command. The workloads take turns.
part_growth() {
    rows 1 each_of_todays grows_in_proportion classic consumer-protocol transactions loss
}

grows_in_proportion() {
    scenarios/bench/scale/growth.py "$release" --workloads "$1"
}

builds[properties]=tests
# The tests of properties get the day's cases, ten times as many where a test does not fix their number. The use cases get its seeds.
part_properties() {
    local names
    # The functions in a `proptest!` block, which ends with a brace at the indentation of its first line.
    mapfile -t names < <(git grep -h -e '' -- '*.rs' | awk '
        /^ *(proptest::)?proptest! *[{]/ { match($0, /^ */); end = substr($0, 1, RLENGTH) "}" }
        $0 == end { end = "" }
        end != "" && $1 == "fn" { sub(/[(].*/, "", $2); print $2 }')
    [[ ${#names[@]} -gt 0 ]]
    PROPTEST_RNG_SEED=$DAY PROPTEST_CASES=2560 PROPTEST_MAX_GLOBAL_REJECTS=10240 PROPTEST_DISABLE_FAILURE_PERSISTENCE=1 \
        check tests_named "${names[@]}"
    TRIBUNAL_SEEDS=$first_seed..$((first_seed + 20)) \
        check cargo test --workspace --locked --test use_cases -- --skip poison --skip rebalances --skip timetable
}

tests_named() {
    cargo test --workspace --locked --tests --no-fail-fast -- --include-ignored "$@"
}

builds[long_searches]=tests
# The tests that hunt or shrink for half a minute or more. .ci/run has shorter ones for the same commands.
part_long_searches() {
    REASON=search check .ci/long-tests.sh
}

builds[slow_tests]=tests
part_slow_tests() {
    REASON=slow check .ci/long-tests.sh
}

# The checker's configurations with 100,000 states or more hold, and those above a million take turns. .ci/run has the smaller ones.
part_configurations() {
    local usual large
    mapfile -t usual < <(grep -lE '^states = [0-9_]{8,}$' model/checker/checks/*.toml | xargs grep -L '^nightly = true')
    mapfile -t large < <(grep -l '^nightly = true' model/checker/checks/*.toml)
    check configurations_with_states '[0-9]{3}_[0-9]{3}'
    rows 1 each_of_todays configurations "${usual[@]}"
    rows 1 each_of_todays large_configuration "${large[@]}"
}

# The configurations of whole brokers hold in all their states, and so do the day's generated ones in their first. Each variant of a
# built-in one gets 20 seconds.
part_whole_brokers() {
    local files
    mapfile -t files < <(of_whole_brokers)
    rows 2 each_of_todays with_variants "${files[@]}"
    check tests/accuracy/generated_configurations.py "$release" "$work/generated" "$((DAY * 100))..$((DAY * 100 + 100))"
}

with_variants() {
    configurations "$1" || return 1
    "$release" check "$1" --order breadth --budget 20s --out "$work/checks" --message-format json | tee "$work/variants.jsonl"
    grep -qE '"result":"(held|limit)"' "$work/variants.jsonl"
}

# A whole search takes up to an hour, so only `--all-rows` finishes it.
large_configuration() {
    if [[ -n ${ALL_ROWS:-} ]]; then
        configurations "$1"
    else
        # A search that its budget has ended is inconclusive, so the result counts and not the exit code.
        "$release" check "$1" --budget 1m --out "$work/checks" --message-format json | tee "$work/large.jsonl"
        grep -qE '"result":"(held|limit)"' "$work/large.jsonl"
    fi
}

# For every comparison of epochs and versions, a configuration of the checker notices its absence, or an argument says why none can.
part_guards() {
    check "$release" bench guards
}

# `check` answers usual configurations within its limits, and their counterexamples show on Apache Kafka. The log has the CPU time of
# the gate for 500 topics.
part_usual_configurations() {
    check "$release" bench drill
    rows 2 tests/accuracy/tolerance.py "$release" "$work/tolerance"
    rows 1 each_of_todays tolerance_on_kafka one-of-three unclean acks-1
}

tolerance_on_kafka() {
    tests/accuracy/tolerance.py "$release" "$work/tolerance" --world kafka:4.1.1 "$1"
}

# No random search does harm with fewer faults than `check` reports for the day's deployments, whose imports do not depend on how their
# files are split. A large cluster gets its answer in time, and a counterexample of the whole cluster shows on Apache Kafka.
builds[whole_cluster]="release tests"
part_whole_cluster() {
    check tests/accuracy/whole_cluster.py "$release" "$work/generated" "$((DAY * 10))..$((DAY * 10 + 10))"
    check tests/accuracy/whole_cluster.py "$release" "$work/large" large
    rows 1 tests/accuracy/whole_cluster.py "$release" "$work/on-kafka" kafka
    check env IMPORT_SEEDS="$((DAY * 200))..$((DAY * 200 + 200))" cargo test --workspace --locked --lib tests::generated::
}

builds[mutants]=none
alone+=(mutants)
# The catalog, a hunt or a test notices each of the day's mutants, or survivors.toml says why none can.
part_mutants() {
    cargo_tool mutants 27.1.0
    local share=$((DAY % 30 + 1))/30
    check tests/mutants/run.py --sample 300 --part "$([[ -n ${ALL_ROWS:-} ]] && echo 1/1 || echo "$share")" --out "$target/mutants"
}

builds[mistakes]=none
alone+=(mistakes)
# The checker and a hunt catch each mistake of tests/mutants/mistakes, unless it is listed as missed.
part_mistakes() {
    # Its program must not replace the release build.
    check env -u CARGO_TARGET_DIR tests/mutants/mistakes.py --set all --jobs 2 --out "$target/mistakes"
}
