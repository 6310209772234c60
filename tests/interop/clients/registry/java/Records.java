import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.util.HexFormat;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.shaded.org.apache.avro.Schema;
import org.apache.flink.avro.shaded.org.apache.avro.SchemaBuilder;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumWriter;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.flink.avro.shaded.org.apache.avro.io.EncoderFactory;
import org.apache.flink.formats.avro.registry.confluent.ConfluentSchemaRegistryCoder;

/**
 * Records URL encode|decode SUBJECT: turns orders in JSON into values of records in hex, or back, one a line.
 * The jar lacks Confluent's serializers, so Flink's coder writes and reads the id, with Confluent's client.
 */
public final class Records {
    private static final Schema ORDER = SchemaBuilder.record("shop.Order").doc("Written by Java")
        .fields().requiredString("item").requiredInt("count").endRecord();

    public static void main(String[] args) throws IOException {
        var coder = new ConfluentSchemaRegistryCoder(args[2], new CachedSchemaRegistryClient(args[0], 100));
        var out = new PrintStream(System.out, true, UTF_8);
        for (var line : new String(System.in.readAllBytes(), UTF_8).lines().toList()) {
            out.println(args[1].equals("encode") ? encode(coder, line) : decode(coder, line));
        }
    }

    private static String encode(ConfluentSchemaRegistryCoder coder, String json) throws IOException {
        var order = new GenericDatumReader<>(ORDER).read(null, DecoderFactory.get().jsonDecoder(ORDER, json));
        var value = new ByteArrayOutputStream();
        coder.writeSchema(ORDER, value);
        new GenericDatumWriter<>(ORDER).write(order, EncoderFactory.get().directBinaryEncoder(value, null));
        return HexFormat.of().formatHex(value.toByteArray());
    }

    private static String decode(ConfluentSchemaRegistryCoder coder, String hex) throws IOException {
        var value = new ByteArrayInputStream(HexFormat.of().parseHex(hex));
        var reader = new GenericDatumReader<>(coder.readSchema(value), ORDER);
        return reader.read(null, DecoderFactory.get().binaryDecoder(value, null)).toString();
    }
}
