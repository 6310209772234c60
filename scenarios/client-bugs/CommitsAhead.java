import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/**
 * Shows without Tribunal that automatic commits cover records that the application is still processing. It exits with 1 if they do.
 * It needs a Kafka 4 broker that creates topics: java -cp 'kafka/libs/*' CommitsAhead.java localhost:9092
 */
class CommitsAhead {
    public static void main(String[] args) throws Exception {
        var name = "commits-ahead-" + UUID.randomUUID();
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", args[0]));
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int n = 0; n < 30_000; n++) producer.send(new ProducerRecord<>(name, 0, null, "record"));
        }
        // The default interval of 5 s shows it too, but takes longer.
        settings.putAll(Map.of("group.id", name, "group.protocol", "consumer", "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1_000));
        long processed = 0, ahead = 0;
        try (var admin = Admin.create(settings); var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(name));
            while (processed < 30_000) {
                var records = consumer.poll(Duration.ofSeconds(1));
                Thread.sleep(400); // A crash during this work would skip whatever is committed.
                for (var committed : admin.listConsumerGroupOffsets(name).partitionsToOffsetAndMetadata().get().values()) {
                    if (committed.offset() > processed) {
                        System.out.println("offset " + committed.offset() + " is committed, but only " + processed + " records are processed");
                        ahead++;
                    }
                }
                processed += records.count();
            }
        }
        System.out.println(ahead + " commits were ahead of the application");
        System.exit(ahead > 0 ? 1 : 0);
    }
}
