import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;

/**
 * Books each transfer's debit and credit in a transaction, and checks the statement.
 *
 * <p>Mistake: the reader keeps the default isolation level, so it also sees aborted transactions.
 */
public class Transfers {
    static void book(Producer<String, String> producer, List<String> entries) throws InterruptedException {
        while (true) {
            producer.beginTransaction();
            try {
                for (String entry : entries) {
                    producer.send(new ProducerRecord<>("transfers", entry)).get();
                }
                producer.commitTransaction();
                return;
            } catch (ExecutionException | KafkaException error) {
                System.err.println("trying again after " + error);
                // This throws if the error was fatal.
                producer.abortTransaction();
            }
        }
    }

    public static void main(String[] args) throws Exception {
        List<String> booked = new ArrayList<>();
        try (var producer = new KafkaProducer<String, String>(Clients.config(Map.of("transactional.id", "transfers")))) {
            producer.initTransactions();
            for (int n = 1; n <= 3; n++) {
                List<String> entries = List.of("debit-" + n, "credit-" + n);
                book(producer, entries);
                booked.addAll(entries);
            }
        }
        Map<String, Object> reader = Clients.FIXED ? Map.of("isolation.level", "read_committed") : Map.of();
        List<String> statement = Clients.readUntil("transfers", "credit-3", reader);
        if (!statement.equals(booked)) {
            throw new AssertionError("the statement is wrong: " + statement);
        }
    }
}
