#!/usr/bin/env bash
# Shows without Tribunal that recovery keeps a gap between two segments: unshare --mount recovery-keeps-a-gap.sh KAFKA_HOME
# It needs root, a JDK, Python with confluent-kafka, and the ports 19091 and 19093. It exits with 1 if the log has a gap.
set -euo pipefail
java=(java -XX:TieredStopAtLevel=1 -Dorg.apache.logging.log4j.level=INFO -cp "$(realpath "${1:?give the folder of a Kafka release}")/libs/*")
cd "$(mktemp -d)"
mkdir disk && truncate -s 1G image && mkfs.ext4 -q image && mount image disk
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait; umount disk; rm image' EXIT
printf '%s\n' node.id=1 process.roles=broker,controller controller.listener.names=CONTROLLER controller.quorum.voters=1@127.0.0.1:19093 \
    listeners=PLAINTEXT://127.0.0.1:19091,CONTROLLER://127.0.0.1:19093 "log.dirs=$PWD/disk/data" "metadata.log.dir=$PWD/metadata" \
    log.segment.bytes=200000000 >server.properties
"${java[@]}" kafka.tools.StorageTool format --cluster-id AAAAAAAAAAAAAAAAAAAAZA --config server.properties >format.log 2>&1
sync -f disk
"${java[@]}" kafka.Kafka server.properties >first.log 2>&1 &
timeout 120 python3 - 2>producer.log <<'END'
import fcntl, glob, os, struct, threading, time
from confluent_kafka import Producer
def lose_power_after_the_roll():
    while len(glob.glob("disk/data/orders-0/*.log")) < 2: time.sleep(0.001)
    time.sleep(0.03)
    # The shutdown of ext4, without a flush of its journal.
    fcntl.ioctl(os.open("disk", os.O_RDONLY), 0x8004587D, struct.pack("I", 2))
    os._exit(0)
threading.Thread(target=lose_power_after_the_roll).start()
producer = Producer({"bootstrap.servers": "127.0.0.1:19091"})
while True:
    producer.produce("orders", b"x" * 500_000)
    producer.flush()
END
kill -9 $! 2>/dev/null || true
wait
umount disk && mount image disk
"${java[@]}" kafka.Kafka server.properties >second.log 2>&1 &
until grep -o 'topic=orders.*logEndOffset=[0-9]*' second.log || ((SECONDS > 240)); do sleep 1; done
stat -c '%n has %s bytes' disk/data/orders-0/*.log
segments=(disk/data/orders-0/*.log)
[[ ${#segments[@]} -eq 1 || $(stat -c %s "${segments[0]}") -gt 199000000 ]]
