import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies `jobs` to `done` in a share group. With the argument `early` it accepts the jobs before it does them. */
public final class ShareWorker {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"), "group.id", "workers");
        var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        consumer.subscribe(List.of("jobs"));
        while (true) {
            var jobs = consumer.poll(Duration.ofMillis(500));
            if (arguments[0].equals("early")) {
                consumer.commitSync();
            }
            for (var job : jobs) {
                Thread.sleep(300);
                producer.send(new ProducerRecord<>("done", job.value())).get();
            }
        }
    }
}
