import java.util.Map;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;

/** A Kafka Streams service that copies orders with the guarantee in GUARANTEE. */
public class StreamsRelay {
    public static void main(String[] args) {
        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.String())).to("copies");
        var config = Map.of(
            "application.id", "relay",
            "bootstrap.servers", Clients.BROKERS,
            "state.dir", System.getenv().getOrDefault("TMPDIR", "/tmp") + "/relay",
            // The default with exactly-once. With at-least-once it is 30 s, and a short run would have no commit to hit.
            "commit.interval.ms", "100",
            "processing.guarantee", "exactly-once".equals(System.getenv("GUARANTEE")) ? "exactly_once_v2" : "at_least_once");
        var streams = new KafkaStreams(builder.build(), new StreamsConfig(config));
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
