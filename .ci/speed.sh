# shellcheck shell=bash
# Keeps simulations from getting slower. A count of instructions varies far less than a time. It includes the memory guard, which
# wakes every 50 ms of real time, so this step must not wait for a processor.

# Instructions per event of the standard scenario, in the test profile for x86-64 Linux. Lower it after a gain.
# `run` is counted, so about 4% of them compute the key figures, which a hunt does not. About 950 compare the brokers' beliefs
# with the ground truth, and about 250 note the way of each Produce request, from which a finding splits a slow send.
readonly INSTRUCTIONS=20000

instruction_count() {
    local line
    [[ $(uname -sm) == "Linux x86_64" ]] || { echo "the committed count is for x86-64 Linux" && return 0; }
    if ! command -v valgrind >/dev/null; then
        apt-get -qq -o DPkg::Lock::Timeout=120 update &&
            apt-get -qq -o DPkg::Lock::Timeout=120 install -y --no-install-recommends valgrind >/dev/null || return 1
    fi
    line=$("${release:?}" bench scenario --rounds 1 --message-format json | grep instructions/event) || return 1
    [[ $line =~ \"median\":([0-9]+) ]] || { echo "no count in $line" && return 1; }
    echo "${BASH_REMATCH[1]} instructions per event; .ci/speed.sh allows $INSTRUCTIONS and 5% more"
    ((BASH_REMATCH[1] * 100 <= INSTRUCTIONS * 105))
}
