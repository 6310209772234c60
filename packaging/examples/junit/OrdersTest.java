import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tribunal.junit.Tribunal;

class OrdersTest {
    @RegisterExtension
    static final Tribunal cluster = new Tribunal("--brokers", "3", "--create", "orders:1:3");

    @Test
    void everyOrderSurvivesACrash() throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", cluster.bootstrap(), "group.id", "billing", "auto.offset.reset", "earliest");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; n < 200; n++) {
                if (n == 100) {
                    cluster.inject("crash = { broker = \"leader:orders/0\" }\nrestart_after = \"1s\"");
                }
                producer.send(new ProducerRecord<>("orders", "" + n)).get();
            }
        }
        cluster.waitFor("in-sync");

        List<String> orders = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (orders.size() < 200) {
                consumer.poll(Duration.ofSeconds(1)).forEach(order -> orders.add(order.value()));
            }
        }
        assertEquals(IntStream.range(0, 200).mapToObj(String::valueOf).toList(), orders);
    }
}
