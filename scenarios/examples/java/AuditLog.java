import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Writes audit events, and checks that every acknowledged one can be read.
 *
 * <p>Mistake: acks=1, chosen for latency. The leader acknowledges a record that no follower has yet.
 */
public class AuditLog {
    public static void main(String[] args) throws Exception {
        List<String> acknowledged = new ArrayList<>();
        try (var producer = new KafkaProducer<String, String>(Clients.config(Map.of("acks", Clients.FIXED ? "all" : "1")))) {
            for (int n = 1; n <= 20; n++) {
                producer.send(new ProducerRecord<>("audit", "event-" + n)).get();
                acknowledged.add("event-" + n);
            }
        }
        acknowledged.removeAll(Clients.readUntil("audit", "event-20", Map.of()));
        if (!acknowledged.isEmpty()) {
            throw new AssertionError("acknowledged, but lost: " + acknowledged);
        }
    }
}
