#!/usr/bin/env bash
# Shows without Tribunal that removing a slow voter stops the active controller: removed-voter-stops-leader.sh KAFKA_HOME [leader]
# With `leader`, it removes the active controller instead while that voter is slow, and shows that it keeps leading.
# It needs a JDK and the ports 19091 to 19093. It exits with 1 if it has shown the defect.
set -euo pipefail
java=(java -XX:TieredStopAtLevel=1 -Dorg.apache.logging.log4j.level=INFO -cp "$(realpath "${1:?give the folder of a Kafka release}")/libs/*")
cd "$(mktemp -d)"
servers=127.0.0.1:19091,127.0.0.1:19092,127.0.0.1:19093
voters=$(printf '%s@127.0.0.1:1909%s:AAAAAAAAAAAAAAAAAAA%sAA,' 1 1 1 2 2 2 3 3 3)
controllers=()
trap 'kill -9 "${controllers[@]}" 2>/dev/null || true' EXIT
for id in 1 2 3; do
    printf '%s\n' "node.id=$id" process.roles=controller controller.listener.names=CONTROLLER "listeners=CONTROLLER://127.0.0.1:1909$id" \
        "controller.quorum.bootstrap.servers=$servers" "log.dirs=$PWD/data-$id" >"$id.properties"
    "${java[@]}" kafka.tools.StorageTool format --cluster-id AAAAAAAAAAAAAAAAAAAAZA --config "$id.properties" \
        --initial-controllers "${voters%,}" >format.log 2>&1
    "${java[@]}" kafka.Kafka "$id.properties" >"$id.log" 2>&1 &
    controllers+=($!)
done
cat >Remove.java <<'END'
import org.apache.kafka.clients.admin.*;
class Remove { public static void main(String[] args) throws Exception {
    try (var admin = Admin.create(java.util.Map.<String, Object>of("bootstrap.controllers", args[0]))) {
        var quorum = admin.describeMetadataQuorum().quorumInfo().get();
        var slow = quorum.voters().stream().filter(one -> one.replicaId() != quorum.leaderId()).findFirst().get();
        if (args.length > 4) {
            var leader = quorum.voters().stream().filter(one -> one.replicaId() == quorum.leaderId()).findFirst().get();
            new ProcessBuilder("sh", "-c", "kill -STOP $0; sleep 2.4; kill -CONT $0", args[slow.replicaId()]).start();
            Thread.sleep(100);
            admin.removeRaftVoter(leader.replicaId(), leader.replicaDirectoryId());
            Thread.sleep(30000);
            return;
        }
        System.out.println("controller " + quorum.leaderId() + " leads, and " + slow.replicaId() + " pauses while it is removed");
        var endpoints = java.util.Set.copyOf(quorum.nodes().get(slow.replicaId()).endpoints());
        for (int pause : new int[] {2500, 1900, 2800, 2200, 1600}) {
            new ProcessBuilder("sh", "-c", "kill -STOP $0; sleep " + pause / 1e3 + "; kill -CONT $0", args[slow.replicaId()]).start();
            Thread.sleep(pause - 300);
            admin.removeRaftVoter(slow.replicaId(), slow.replicaDirectoryId()).all().get();
            Thread.sleep(3000);
            if (ProcessHandle.of(Long.parseLong(args[quorum.leaderId()])).isEmpty()) break;
            admin.addRaftVoter(slow.replicaId(), slow.replicaDirectoryId(), endpoints).all().get();
            Thread.sleep(1600);
        }
    }
} }
END
while [[ $(grep -l 'Kafka Server started' ./?.log | wc -l) != 3 ]] && ((SECONDS < 180)); do sleep 1; done
"${java[@]}" Remove.java "$servers" "${controllers[@]}" "${@:2}" 2>remove.log | sed -n /leads/p
echo "the logs are in $PWD"
if [[ $# -gt 1 ]]; then
    leader=$(grep -ho '"leaderId":[0-9]*' data-?/*/quorum-state | sort -u | cut -d: -f2)
    voters=$(grep -h 'Latest set of voters' ./?.log | tail -1 | grep -o '[0-9]=VoterNode' | cut -c1 | paste -sd' ')
    echo "after 30 s controller $leader leads, and the voters are $voters"
    [[ $voters == *"$leader"* ]] || exit 1
fi
if grep -A 2 'Encountered fatal fault' ./?.log; then exit 1; fi
