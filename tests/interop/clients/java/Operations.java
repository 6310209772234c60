import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** The Java client for runner/injected.py, which describes the input and output: Operations BOOTSTRAP */
public class Operations {
    static final TopicPartition IN = new TopicPartition("in", 0);

    public static void main(String[] args) {
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            String operation = input.next(), name = input.next(), result = "";
            Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", args[0], "client.id", name));
            try {
                result = switch (operation) {
                    case "produce", "rounds", "transact" -> produce(operation, name, config);
                    case "consume", "consume-848", "resume" -> consume(operation, name, config);
                    default -> administer(operation, name, config);
                };
            } catch (Exception error) {
                for (Throwable cause = error; cause != null; cause = cause.getCause()) result += cause + " ";
            }
            System.out.println(result.replace('\n', ' '));
        }
    }

    static String produce(String operation, String name, Map<String, Object> config) throws Exception {
        boolean transacts = operation.equals("transact");
        config.putAll(transacts ? Map.of("transactional.id", name) : Map.of("enable.idempotence", false, "linger.ms", 5000));
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        try {
            if (operation.equals("rounds")) {
                char[] marks = new char[8];
                for (int n = 0; n < marks.length; n++) {
                    int place = n;
                    producer.send(new ProducerRecord<>(name, n % 2, null, "x"), (sent, error) -> marks[place] = error == null ? '+' : '-');
                    if (n % 2 == 1) producer.flush();
                }
                return new String(marks);
            }
            if (transacts) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            var sent = producer.send(new ProducerRecord<>("out", "x"));
            producer.flush();
            sent.get();
            if (transacts) {
                producer.sendOffsetsToTransaction(Map.of(IN, new OffsetAndMetadata(1)), new ConsumerGroupMetadata(name));
                producer.commitTransaction();
            }
            return "ok";
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    static String consume(String operation, String name, Map<String, Object> config) throws Exception {
        config.putAll(Map.of("group.id", name, "auto.offset.reset", "earliest", "enable.auto.commit", false, "fetch.max.wait.ms", 50));
        config.putAll(operation.equals("consume") ? Map.of("heartbeat.interval.ms", 50) : Map.of());
        config.put("group.protocol", operation.equals("consume-848") ? "consumer" : "classic");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            if (operation.equals("resume")) {
                consumer.assign(List.of(IN));
                consumer.seek(IN, new OffsetAndMetadata(1, Optional.of(0), ""));
            } else {
                consumer.subscribe(List.of("in"));
            }
            if (consumer.poll(Duration.ofSeconds(40)).isEmpty()) return "no record";
            consumer.commitSync();
            consumer.poll(Duration.ofMillis(200));
            return "ok";
        }
    }

    static String administer(String api, String name, Map<String, Object> config) throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "in");
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "-1"), AlterConfigOp.OpType.SET);
        try (Admin admin = Admin.create(config)) {
            KafkaFuture<?> result = switch (api) {
                case "AlterPartitionReassignments" -> admin.alterPartitionReassignments(Map.of(IN, Optional.empty())).all();
                case "ConsumerGroupDescribe", "DescribeGroups" -> admin.describeConsumerGroups(List.of(name)).all();
                case "CreatePartitions" -> admin.createPartitions(Map.of("out", NewPartitions.increaseTo(2))).all();
                case "CreateTopics" -> admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all();
                case "DeleteGroups" -> admin.deleteConsumerGroups(List.of(name)).all();
                case "DeleteRecords" -> admin.deleteRecords(Map.of(IN, RecordsToDelete.beforeOffset(0))).all();
                case "DeleteTopics" -> admin.deleteTopics(List.of("in")).all();
                case "DescribeCluster" -> admin.describeCluster().nodes();
                case "DescribeConfigs" -> admin.describeConfigs(List.of(topic)).all();
                case "DescribeProducers" -> admin.describeProducers(List.of(IN)).all();
                case "DescribeTopicPartitions" -> admin.describeTopics(List.of("in")).allTopicNames();
                case "DescribeTransactions" -> admin.describeTransactions(List.of(name)).all();
                case "ElectLeaders" -> admin.electLeaders(ElectionType.PREFERRED, Set.of(IN)).all();
                case "IncrementalAlterConfigs" -> admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all();
                case "ListGroups" -> admin.listGroups().all();
                case "ListOffsets", "Metadata" -> admin.listOffsets(Map.of(IN, OffsetSpec.latest())).all();
                case "ListPartitionReassignments" -> admin.listPartitionReassignments().reassignments();
                case "ListTransactions" -> admin.listTransactions().all();
                case "OffsetDelete" -> admin.deleteConsumerGroupOffsets(name, Set.of(IN)).all();
                case "OffsetFetch" -> admin.listConsumerGroupOffsets(name).all();
                default -> throw new IllegalArgumentException(api);
            };
            result.get();
            return "ok";
        }
    }
}
