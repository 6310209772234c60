package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.boot.testcontainers.service.connection.ServiceConnection;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.core.KafkaTemplate;
import org.testcontainers.junit.jupiter.Container;
import org.testcontainers.junit.jupiter.Testcontainers;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.postgresql.PostgreSQLContainer;

/** A Testcontainers suite that knows nothing of Tribunal. The planted bug: the producer of orders is not idempotent. */
@SpringBootTest(properties = "spring.kafka.producer.properties.enable.idempotence=false")
@Testcontainers
class ShopTest {
    @SpringBootApplication
    static class Shop {}

    @Container @ServiceConnection static KafkaContainer kafka = new KafkaContainer("apache/kafka:3.8.0");
    @Container @ServiceConnection static PostgreSQLContainer postgres = new PostgreSQLContainer("postgres:16");

    @Test
    void theDatabaseHasItsUser(@Autowired JdbcTemplate db) {
        assertEquals("test", db.queryForObject("SELECT user", String.class));
    }

    @Test
    void everyOrderArrivesOnce(@Autowired KafkaTemplate<String, String> orders) throws Exception {
        for (int order = 0; order < 3; order++) {
            assertEquals(order, orders.send("orders", "order " + order).get().getRecordMetadata().offset());
        }
    }
}
