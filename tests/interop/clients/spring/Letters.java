import java.util.Map;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.listener.DeadLetterPublishingRecoverer;
import org.springframework.kafka.listener.DefaultErrorHandler;
import org.springframework.kafka.retrytopic.RetryTopicConfigurationSupport;
import org.springframework.kafka.support.KafkaHeaders;
import org.springframework.messaging.handler.annotation.Header;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Spring's retry topics and its error handler, each on a topic, and a reader of the dead letters that our listeners write in the
 * same cases. It prints a JSON object for each attempt and for each of our dead letters, until it is ended. The brokers are those
 * of KAFKA_BOOTSTRAP_SERVERS.
 */
@Configuration
@EnableKafka
public class Letters extends RetryTopicConfigurationSupport {
    private static final Map<String, Object> BROKERS = Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));

    @Bean
    KafkaAdmin admin() {
        return new KafkaAdmin(BROKERS);
    }

    @Bean
    KafkaTemplate<String, String> kafkaTemplate() {
        return new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(BROKERS, new StringSerializer(), new StringSerializer()));
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
        var config = Map.of("bootstrap.servers", BROKERS.get("bootstrap.servers"), "auto.offset.reset", "earliest");
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(config, new StringDeserializer(), new StringDeserializer()));
        return factory;
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> handled() {
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(kafkaListenerContainerFactory().getConsumerFactory());
        factory.setCommonErrorHandler(new DefaultErrorHandler(new DeadLetterPublishingRecoverer(kafkaTemplate()), new FixedBackOff(300, 2)));
        return factory;
    }

    @Bean
    TaskScheduler scheduler() {
        return new ThreadPoolTaskScheduler();
    }

    @Bean
    Desk desk() {
        return new Desk();
    }

    static final class Desk {
        @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 300, multiplier = 2))
        @KafkaListener(id = "spring-retried", topics = "spring-retried")
        void retried(ConsumerRecord<String, String> record) {
            take(record);
        }

        /** The default handler of Spring 4.0.0 fails at each dead letter, which is then written again and again. */
        @DltHandler
        void dead(ConsumerRecord<String, String> letter) {
        }

        @KafkaListener(id = "spring-handled", topics = "spring-handled", containerFactory = "handled")
        void handled(ConsumerRecord<String, String> record) {
            take(record);
        }

        @KafkaListener(id = "spring-reader-1", topics = "ours-retried-dlt")
        void afterRetryTopics(ConsumerRecord<String, String> letter, @Header("trace") String trace,
                @Header(KafkaHeaders.ORIGINAL_TOPIC) String topic, @Header(KafkaHeaders.ORIGINAL_PARTITION) int partition,
                @Header(KafkaHeaders.ORIGINAL_OFFSET) long offset, @Header(KafkaHeaders.ORIGINAL_TIMESTAMP) long timestamp) {
            tell(letter, trace, topic, partition, offset, timestamp);
        }

        @KafkaListener(id = "spring-reader-2", topics = "ours-handled-dlt")
        void afterErrorHandler(ConsumerRecord<String, String> letter, @Header("trace") String trace,
                @Header(KafkaHeaders.DLT_ORIGINAL_TOPIC) String topic, @Header(KafkaHeaders.DLT_ORIGINAL_PARTITION) int partition,
                @Header(KafkaHeaders.DLT_ORIGINAL_OFFSET) long offset, @Header(KafkaHeaders.DLT_ORIGINAL_TIMESTAMP) long timestamp) {
            tell(letter, trace, topic, partition, offset, timestamp);
        }
    }

    private static void take(ConsumerRecord<String, String> record) {
        print("{'event': 'attempt', 'topic': '%s', 'value': '%s', 'at': %d}", record.topic(), record.value(), System.currentTimeMillis());
        switch (record.value()) {
            case "bad" -> throw new IllegalStateException("it fails");
            case "fatal" -> throw new ClassCastException("it fails");
            default -> { }
        }
    }

    private static void tell(ConsumerRecord<String, String> letter, String trace, String topic, int partition, long offset, long timestamp) {
        print("{'event': 'letter', 'origin': ['%s', %d, %d, %d], 'key': '%s', 'value': '%s', 'headers': [['trace', '%s']]}",
            topic, partition, offset, timestamp, letter.key(), letter.value(), trace);
    }

    private static void print(String form, Object... values) {
        System.out.println(form.replace('\'', '"').formatted(values));
    }

    public static void main(String[] args) {
        new AnnotationConfigApplicationContext(Letters.class);
    }
}
