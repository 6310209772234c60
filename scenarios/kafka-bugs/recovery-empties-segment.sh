#!/usr/bin/env bash
# Shows without Tribunal that a start on a full disk deletes acknowledged records: recovery-empties-segment.sh KAFKA_HOME
# It needs a JDK, the ports 19092 and 19093, and `unshare`, which gives it a small disk of its own. It exits with 1 if records are lost.
set -euo pipefail
[[ ${2:-} == inside ]] || exec unshare --map-root-user --mount bash "$0" "${1:?give the folder of a Kafka release}" inside
java=(java -XX:TieredStopAtLevel=1 -Dorg.apache.logging.log4j.level=INFO -cp "$(realpath "$1")/libs/*")
cd "$(mktemp -d)"
mkdir disk
mount -t tmpfs -o size=4m,nr_inodes=100 tmpfs disk
printf '%s\n' node.id=1 process.roles=broker,controller controller.listener.names=CONTROLLER controller.quorum.voters=1@127.0.0.1:19093 \
    listeners=PLAINTEXT://127.0.0.1:19092,CONTROLLER://127.0.0.1:19093 "log.dirs=$PWD/disk/data" "metadata.log.dir=$PWD/metadata" >server.properties
cat >Send.java <<'END'
import org.apache.kafka.clients.producer.*;
class Send { public static void main(String[] args) throws Exception {
    var text = new org.apache.kafka.common.serialization.StringSerializer();
    try (var producer = new KafkaProducer<>(java.util.Map.<String, Object>of("bootstrap.servers", "127.0.0.1:19092"), text, text)) {
        for (int n = 0; n < 10; n++) producer.send(new ProducerRecord<>("orders", "order " + n)).get();
    }
} }
END
"${java[@]}" kafka.tools.StorageTool format --cluster-id AAAAAAAAAAAAAAAAAAAAZA --config server.properties >format.log 2>&1
trap 'kill -9 $! 2>/dev/null || true' EXIT
"${java[@]}" kafka.Kafka server.properties >first.log 2>&1 &
"${java[@]}" Send.java 2>send.log
kill -9 $!
wait $! 2>/dev/null || true
segment=disk/data/orders-0/00000000000000000000.log
echo "10 records are acknowledged, and the segment has $(stat -c %s $segment) bytes"

# The disk runs out of inodes. If tmpfs ran out of blocks, even reading an index would raise SIGBUS, unlike on ext4.
touch disk/filler-{1..100} 2>/dev/null || true
"${java[@]}" kafka.Kafka server.properties >second.log 2>&1 &
while kill -0 $! 2>/dev/null && ! grep -q 'Kafka Server started' second.log && ((SECONDS < 180)); do sleep 1; done
grep 'WARN.*LogLoader' second.log || true
echo "after a start on the full disk it has $(stat -c %s $segment) bytes; the logs are in $PWD"
[[ -s $segment ]]
