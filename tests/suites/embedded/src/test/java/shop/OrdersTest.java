package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.context.EmbeddedKafka;

/** A suite with a broker in its own JVM. The planted bug: the result of a send is ignored. */
@SpringBootTest
@EmbeddedKafka(partitions = 5, topics = "orders")
class OrdersTest {
    @SpringBootApplication
    static class Shop {}

    @Test
    void needsAMailServer() {
        throw new IllegalStateException("no mail server");
    }

    @Test
    void anOrderIsSent(@Autowired KafkaTemplate<String, String> kafka) {
        assertEquals(5, kafka.partitionsFor("orders").size());
        kafka.send("orders", "a");
        kafka.flush();
    }
}
