#!/usr/bin/env bash
# Shows without Tribunal that an in-sync replica lacks acknowledged records: emptied-leader-keeps-old-offsets.sh KAFKA_HOME
# It needs a JDK and the ports 19091 to 19093. It exits with 1 if records are lost.
set -euo pipefail
java=(java -XX:TieredStopAtLevel=1 -cp "$(realpath "${1:?give the folder of a Kafka release}")/libs/*")
cd "$(mktemp -d)"
trap 'cat ./*.pid | xargs kill -9 2>/dev/null || true' EXIT
for id in 1 2 3; do
    role=broker listener=PLAINTEXT
    ((id < 3)) || role=controller listener=CONTROLLER
    printf '%s\n' "node.id=$id" "process.roles=$role" controller.listener.names=CONTROLLER "listeners=$listener://127.0.0.1:1909$id" \
        controller.quorum.voters=3@127.0.0.1:19093 "log.dirs=$PWD/data-$id" >"$id.properties"
    "${java[@]}" kafka.tools.StorageTool format --cluster-id AAAAAAAAAAAAAAAAAAAAZA --config "$id.properties" >format.log 2>&1
done
cat >Lose.java <<'END'
import java.io.File;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
class Lose {
    static final Map<String, Object> SERVERS = Map.of("bootstrap.servers", "127.0.0.1:19091,127.0.0.1:19092");
    static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    static final Process[] NODES = new Process[4];
    static void start(int id) throws Exception {
        NODES[id] = new ProcessBuilder("java", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path"), "kafka.Kafka", id + ".properties")
            .redirectErrorStream(true).redirectOutput(ProcessBuilder.Redirect.appendTo(new File(id + ".log"))).start();
        Files.writeString(Path.of(id + ".pid"), NODES[id].pid() + "\n");
    }
    static void stop(int id) throws Exception { NODES[id].destroy(); NODES[id].waitFor(); }
    static void await(int leader, int inSync) throws Exception {
        for (int tries = 0; tries < 240; tries++, Thread.sleep(500)) try (var admin = Admin.create(SERVERS)) {
            var state = admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").partitions().get(0);
            if (state.leader() != null && state.leader().id() == leader && state.isr().size() == inSync) return;
        } catch (java.util.concurrent.ExecutionException notYet) {}
        throw new IllegalStateException("broker " + leader + " does not lead with " + inSync + " in sync");
    }
    static void send(String... values) throws Exception {
        try (var producer = new KafkaProducer<>(SERVERS, new StringSerializer(), new StringSerializer())) {
            for (var value : values) System.out.println(value + " is acknowledged at " + producer.send(new ProducerRecord<>("orders", value)).get().offset());
        }
    }
    public static void main(String[] args) throws Exception {
        for (int id = 3; id > 0; id--) start(id);
        try (var admin = Admin.create(SERVERS)) {
            while (admin.describeCluster().nodes().get().size() < 2) Thread.sleep(500);
            var topic = new NewTopic("orders", Map.of(0, List.of(1, 2))).configs(Map.of("unclean.leader.election.enable", "true"));
            admin.createTopics(List.of(topic)).all().get();
            await(1, 2); send("old-0"); stop(2); await(1, 1); send("old-1", "old-2", "old-3");
            admin.deleteRecords(Map.of(ORDERS, RecordsToDelete.beforeOffset(-1))).all().get();
        }
        Thread.sleep(6000);
        NODES[1].destroyForcibly().waitFor(); start(2); await(2, 1);
        send("new-1", "new-2", "new-3", "new-4", "new-5");
        start(1); await(2, 2); stop(2); await(1, 1);
        var read = new ArrayList<String>();
        try (var consumer = new KafkaConsumer<>(SERVERS, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(ORDERS)); consumer.seekToBeginning(List.of(ORDERS));
            while (!read.contains("new-5")) consumer.poll(Duration.ofSeconds(1)).forEach(record -> read.add(record.value()));
        }
        System.out.println("after a clean election the log has " + read);
        System.exit(read.contains("new-1") ? 0 : 1);
    }
}
END
echo "the logs are in $PWD"
"${java[@]}" Lose.java 2>lose.log
