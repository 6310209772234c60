import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.FencedInstanceIdException;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Drives Apache Kafka's Java client. The protocol is in docs/reference/driver-protocol.md. */
public final class Driver implements ConsumerRebalanceListener {
    record Place(String topic, int partition, Long offset) {}

    record Header(String key, String value) {}

    record Polled(String topic, int partition, long offset, long timestamp, String key, String value, List<Header> headers) {}

    record Request(long id, String op, Map<String, String> producer, Map<String, String> consumer, List<Place> assign,
            List<String> subscribe, String topic, int partition, Long timestamp, String key, String value,
            List<Header> headers, List<Place> offsets, List<String> share, List<String> acknowledge, Boolean sync) {}

    /** Performs the requests for a share consumer. Only newer releases have the class that implements it. */
    interface Sharing {
        Map<String, Object> perform(Request request);
    }

    private static final Gson JSON = new Gson();
    private static final PrintStream OUT = new PrintStream(System.out, true, UTF_8);
    static final Duration POLL = Duration.ofMillis(100);
    private static final Map<String, String> ASSIGNORS = Map.of(
            "range", "Range", "roundrobin", "RoundRobin", "sticky", "Sticky", "cooperative-sticky", "CooperativeSticky");

    private KafkaProducer<byte[], byte[]> producer;
    private KafkaConsumer<byte[], byte[]> consumer;
    private Sharing sharing;

    public static void main(String[] arguments) throws IOException, ReflectiveOperationException {
        // This loads most classes before the run begins. A consumer connects only when it is used.
        Map<String, Object> unused = Map.of("bootstrap.servers", "127.0.0.1:0", "enable.metrics.push", false);
        new KafkaConsumer<>(unused, new ByteArrayDeserializer(), new ByteArrayDeserializer()).close();
        ApiKeys.values();
        Properties build = new Properties();
        build.load(Driver.class.getResourceAsStream("/kafka/kafka-version.properties"));
        String supports = "assign auto-commit commit-outcome cooperative idempotence ordering pipeline seek shared-pipeline static subscribe transactions"
                + (ConsumerConfig.configNames().contains("group.protocol") ? " consumer-protocol" : "")
                + (Driver.class.getResource("ShareDriver.class") == null ? "" : " share");
        OUT.println(JSON.toJson(Map.of(
                "protocol", 1, "library", "kafka-clients " + build.get("version"), "supports", supports.split(" "))));
        Driver driver = new Driver();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            Request request = JSON.fromJson(line, Request.class);
            try {
                driver.perform(request);
            } catch (KafkaException | IllegalStateException error) {
                fail(request, error);
            }
        }
        System.exit(0);
    }

    private void perform(Request request) throws ReflectiveOperationException {
        if (sharing == null && request.share != null) {
            sharing = (Sharing) Class.forName("ShareDriver").getDeclaredConstructor().newInstance();
        }
        if (sharing != null) {
            respond(request, "ok", sharing.perform(request));
            return;
        }
        Map<String, Object> result = Map.of();
        switch (request.op) {
            case "open" -> result = Map.of("ignored", open(request));
            case "send" -> {
                send(request);
                return;
            }
            case "begin_transaction" -> producer.beginTransaction();
            case "commit_transaction" -> {
                if (!request.offsets.isEmpty()) {
                    producer.sendOffsetsToTransaction(offsets(request), consumer.groupMetadata());
                }
                producer.commitTransaction();
            }
            case "abort_transaction" -> producer.abortTransaction();
            case "poll" -> {
                List<Polled> records = new ArrayList<>();
                consumer.poll(POLL).forEach(one -> records.add(polled(one)));
                result = Map.of("records", records);
            }
            case "seek" -> offsets(request).forEach((partition, to) -> consumer.seek(partition, to.offset()));
            case "commit" -> consumer.commitSync(offsets(request));
            case "close" -> close();
            default -> throw new IllegalArgumentException(request.op);
        }
        respond(request, "ok", result);
    }

    static Polled polled(ConsumerRecord<byte[], byte[]> one) {
        return new Polled(one.topic(), one.partition(), one.offset(), one.timestamp(), text(one.key()), text(one.value()),
                Stream.of(one.headers().toArray()).map(own -> new Header(own.key(), text(own.value()))).toList());
    }

    private List<String> open(Request request) {
        close();
        List<String> ignored = new ArrayList<>();
        if (request.producer != null) {
            var config = known(request.producer, ProducerConfig.configNames(), ignored);
            producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
            producer.partitionsFor(request.topic);
            if (config.containsKey("transactional.id")) {
                producer.initTransactions();
            }
        }
        if (request.consumer != null) {
            var config = known(request.consumer, ConsumerConfig.configNames(), ignored);
            config.computeIfPresent("partition.assignment.strategy",
                    (name, value) -> "org.apache.kafka.clients.consumer." + ASSIGNORS.get(value) + "Assignor");
            consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            if (request.assign != null) {
                consumer.assign(request.assign.stream().map(one -> new TopicPartition(one.topic, one.partition)).toList());
            } else {
                consumer.subscribe(request.subscribe, this);
            }
        }
        return ignored;
    }

    static Map<String, Object> known(Map<String, String> given, Set<String> names, List<String> ignored) {
        given.keySet().stream().filter(name -> !names.contains(name)).forEach(ignored::add);
        return new HashMap<>(given);
    }

    private void send(Request request) {
        var record = new ProducerRecord<>(
                request.topic, request.partition, request.timestamp, bytes(request.key), bytes(request.value));
        request.headers.forEach(header -> record.headers().add(header.key, bytes(header.value)));
        // A send may throw after it has queued its record, which then gets a callback too.
        var reported = new CompletableFuture<Map<String, Object>>();
        reported.whenComplete((result, error) -> {
            if (error == null) {
                respond(request, "ok", result);
            } else {
                fail(request, error);
            }
        });
        try {
            producer.send(record, (stored, error) -> {
                if (error == null) {
                    reported.complete(Map.of("partition", stored.partition(), "offset", stored.offset()));
                } else {
                    reported.completeExceptionally(error);
                }
            });
        } catch (KafkaException | IllegalStateException error) {
            reported.completeExceptionally(error);
        }
    }

    private void close() {
        if (producer != null) {
            producer.close(Duration.ZERO);
        }
        if (consumer != null) {
            consumer.close();
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        rebalanced("assigned", partitions);
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        rebalanced("revoked", partitions);
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        rebalanced("lost", partitions);
    }

    private static void rebalanced(String event, Collection<TopicPartition> partitions) {
        var places = partitions.stream().map(one -> new Place(one.topic(), one.partition(), null)).toList();
        OUT.println(JSON.toJson(Map.of("event", event, "partitions", places)));
    }

    private static Map<TopicPartition, OffsetAndMetadata> offsets(Request request) {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        request.offsets.forEach(
                one -> offsets.put(new TopicPartition(one.topic, one.partition), new OffsetAndMetadata(one.offset)));
        return offsets;
    }

    private static void fail(Request request, Throwable error) {
        Throwable cause = error.getCause() == null ? error : error.getCause();
        boolean fatal = cause instanceof ProducerFencedException || cause instanceof FencedInstanceIdException;
        boolean abortable = request.op.equals("commit_transaction") && !fatal && !(error instanceof TimeoutException);
        String outcome = abortable || error instanceof RecordTooLargeException ? "fail" : "unknown";
        // The library also reports a failed lookup of the brokers' names as a wrong setting.
        boolean refused = cause instanceof ConfigException && !cause.toString().contains("No resolvable bootstrap urls");
        respond(request, refused ? "unsupported" : outcome,
                Map.of("error", cause.toString(), "code", Errors.forException(cause).code(), "fatal", fatal));
    }

    private static void respond(Request request, String outcome, Map<String, Object> result) {
        Map<String, Object> response = new HashMap<>(result);
        response.putAll(Map.of("id", request.id, "outcome", outcome));
        OUT.println(JSON.toJson(response));
    }

    private static byte[] bytes(String text) {
        return text == null ? null : text.getBytes(ISO_8859_1);
    }

    private static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, ISO_8859_1);
    }
}
