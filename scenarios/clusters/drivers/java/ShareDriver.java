import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Drives the share consumer of Apache Kafka's Java client (KIP-932). */
final class ShareDriver implements Driver.Sharing {
    private KafkaShareConsumer<byte[], byte[]> consumer;
    private final List<ConsumerRecord<byte[], byte[]>> polled = new ArrayList<>();

    @Override
    public Map<String, Object> perform(Driver.Request request) {
        return switch (request.op()) {
            case "open" -> Map.of("ignored", open(request));
            case "poll" -> {
                polled.clear();
                consumer.poll(Driver.POLL).forEach(polled::add);
                yield Map.of("records", polled.stream().map(Driver::polled).toList());
            }
            case "commit" -> Map.of("confirmed", acknowledge(request));
            case "close" -> {
                consumer.close();
                yield Map.of();
            }
            default -> throw new IllegalArgumentException(request.op());
        };
    }

    private List<String> open(Driver.Request request) {
        if (consumer != null) {
            consumer.close();
        }
        List<String> ignored = new ArrayList<>();
        var config = Driver.known(request.consumer(), ConsumerConfig.configNames(), ignored);
        config.put(ConsumerConfig.SHARE_ACKNOWLEDGEMENT_MODE_CONFIG, "explicit");
        consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(request.share());
        return ignored;
    }

    /** Returns the partitions whose acknowledgements the library reports as successful. */
    private List<Driver.Place> acknowledge(Driver.Request request) {
        for (int index = 0; index < polled.size(); index++) {
            consumer.acknowledge(polled.get(index), AcknowledgeType.valueOf(request.acknowledge().get(index).toUpperCase(Locale.ROOT)));
        }
        if (!request.sync()) {
            return List.of();
        }
        return consumer.commitSync().entrySet().stream()
                .filter(result -> result.getValue().isEmpty())
                .map(result -> new Driver.Place(result.getKey().topic(), result.getKey().partition(), null))
                .toList();
    }
}
