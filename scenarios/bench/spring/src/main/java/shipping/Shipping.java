package shipping;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;

/** A Spring Boot service with a web server, which passes each order on. To measure its start, run `mvn package`, and then shipping.toml. */
@SpringBootApplication
public class Shipping {
    private final KafkaTemplate<String, String> kafka;

    Shipping(KafkaTemplate<String, String> kafka) {
        this.kafka = kafka;
    }

    @KafkaListener(topics = "orders", groupId = "shipping", properties = "auto.offset.reset=earliest")
    void ship(String order) throws Exception {
        kafka.send("shipments", order).get();
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Shipping.class, arguments);
    }
}
