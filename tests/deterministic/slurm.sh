#!/usr/bin/env bash
# Hunts under a Slurm with one node, on Kafka or in a service, and kills a task: slurm.sh TRIBUNAL WORK kafka|service
# It needs root, Debian's slurmctld, slurmd, slurm-client and munge, and Kafka 4.1.1 in the cache. Its network has only loopback.
set -euo pipefail
[[ ${4:-} == inside ]] || exec unshare --net bash "$0" "$1" "$2" "$3" inside
tribunal=$(realpath "$1") repository=$(realpath "$(dirname "$0")/../..")
mkdir -p "$2"
cd "$(mktemp -d -p "$2")"
ip link set lo up
# Name lookups fail on a machine whose only address is 127.0.0.1.
ip address add 127.0.0.2/8 dev lo
(umask 077 && head -c 64 /dev/urandom >munge.key)
export SLURM_CONF=$PWD/slurm.conf PATH=${INTEROP_HOME:-$repository/target/interop}/python/bin:$PATH
# A requeued task waits until its old credential has expired.
printf '%s\n' ClusterName=test "SlurmctldHost=$(hostname -s)(127.0.0.1)" SlurmUser=root "AuthInfo=socket=$PWD/munge.socket,cred_expire=5" \
    "StateSaveLocation=$PWD" "SlurmdSpoolDir=$PWD" "SlurmctldPidFile=$PWD/slurmctld.pid" "SlurmdPidFile=$PWD/slurmd.pid" \
    ProctrackType=proctrack/linuxproc SelectType=select/cons_tres SelectTypeParameters=CR_CPU SlurmdParameters=config_overrides \
    SchedulerParameters=sched_interval=2 "NodeName=$(hostname -s) NodeAddr=127.0.0.1 CPUs=2" "PartitionName=test Nodes=ALL Default=YES" >slurm.conf

within() {
    local end=$((SECONDS + $1))
    until "${@:2}" &>/dev/null; do
        ((SECONDS < end)) || { echo "in $PWD, this has not come true: ${*:2}" && exit 1; }
        sleep 0.2
    done
}

trap 'scancel --name=tribunal; jobs -p | xargs kill' EXIT
munged --foreground --force --key-file=munge.key "--socket=$PWD/munge.socket" --pid-file=munge.pid --seed-file=munge.seed &>munge.log &
within 20 test -S munge.socket
slurmctld -D &>slurmctld.log &
slurmd -D &>slurmd.log &
within 60 sinfo

has_saved() { grep -q "$2" "$1"/slurm-*/task-*.1.json; }

# Kills the first task whose record has a finding, and requires that its next start ends and that the result has the finding.
hunt_with_a_kill() {
    local name=$1 finding="\"signature\": \"$2" record task status=0
    "$tribunal" hunt --slurm 2 --deterministic --out "$name" --regressions "$name/regressions" "${@:3}" &
    within 600 has_saved "$name" "$finding"
    record=$(grep -l "$finding" "$name"/slurm-*/task-*.1.json | head -1)
    task=${record##*/task-}
    pkill -KILL -f "hunt --shared $PWD/$name/.* --partition hash:${task%%-*}/2"
    wait $! || status=$?
    [[ $status -eq 100 && -s ${record%.1.json}.2.json && -s $name/hunt.html ]]
    grep -qF "$(grep -m1 "$finding" "$record")" "$name/hunt.json"
}

if [[ $3 == kafka ]]; then
    # With fewer seeds, a task on a fast machine ends before it first saves its record.
    hunt_with_a_kill kafka offset-lookup --world kafka:4.1.1 --seeds 0..60 --no-shrink "$repository/scenarios/kafka-bugs/empty-segment-hides-timestamps.toml"
    [[ $(grep -c '"operations"' kafka/hunt.json) -eq 60 ]]
else
    cp "$repository"/scenarios/examples/python/billing.* .
    hunt_with_a_kill service '' --scenario billing.toml --budget 60s
fi
echo "slurm: passed"
