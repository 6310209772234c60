import java.util.Map;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.ContainerProperties;
import org.springframework.kafka.listener.KafkaMessageListenerContainer;
import org.springframework.kafka.listener.MessageListener;
import org.springframework.kafka.transaction.KafkaTransactionManager;

/** A Spring Kafka service that copies orders exactly once, in the container's transactions. */
public class SpringRelay {
    public static void main(String[] args) {
        var producers = new DefaultKafkaProducerFactory<String, String>(Clients.config(Map.of()));
        producers.setTransactionIdPrefix("relay-");
        var template = new KafkaTemplate<>(producers);
        var properties = new ContainerProperties("orders");
        properties.setGroupId("relay");
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        MessageListener<String, String> listener = order -> template.send("copies", order.key(), order.value());
        properties.setMessageListener(listener);
        var consumers = new DefaultKafkaConsumerFactory<String, String>(Clients.config(Map.of("isolation.level", "read_committed")));
        var container = new KafkaMessageListenerContainer<>(consumers, properties);
        Runtime.getRuntime().addShutdownHook(new Thread(container::stop));
        container.start();
    }
}
