package shipping;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PutMapping;
import org.springframework.web.bind.annotation.RestController;

/** A Spring Boot service that takes orders over HTTP, passes them through Kafka, and stores their shipments in PostgreSQL. */
@RestController
@SpringBootApplication
public class Shipping {
    private final KafkaTemplate<String, String> kafka;
    private final JdbcTemplate db;

    Shipping(KafkaTemplate<String, String> kafka, JdbcTemplate db) {
        this.kafka = kafka;
        this.db = db;
    }

    @GetMapping("/ready")
    void ready() {}

    @PutMapping("/orders/{id}")
    void accept(@PathVariable String id) throws Exception {
        db.update("INSERT INTO orders VALUES (?) ON CONFLICT DO NOTHING", id);
        kafka.send("orders", id, id).get();
    }

    @KafkaListener(topics = "orders", groupId = "shipping", properties = "auto.offset.reset=earliest")
    void ship(String id) throws InterruptedException {
        while (true) {
            try {
                db.update("INSERT INTO shipments VALUES (?) ON CONFLICT DO NOTHING", id);
                return;
            } catch (RuntimeException error) {
                System.err.println(error);
                Thread.sleep(1_000);
            }
        }
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shipping.class, arguments);
    }
}
