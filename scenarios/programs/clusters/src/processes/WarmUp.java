import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import kafka.server.Server;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Runs and stops a small cluster, so that this JVM has loaded and compiled Kafka's code. Tribunal then saves the process. Each
 * copy reads a class and its arguments from standard input, and runs that class's main method.
 */
public final class WarmUp {
    private static final String TOPIC = "warm-up";
    private static final int BROKERS = 3;
    /** The JVM compiles a method after about 250 calls. */
    private static final int ROUNDS = 270;

    /** The arguments are a folder for the brokers, the cluster's id, and the line that tells Tribunal to save the process. */
    public static void main(String[] arguments) throws Throwable {
        try {
            runCluster(Path.of(arguments[0]), arguments[1]);
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        System.gc();
        System.out.println(arguments[2]);
        String[] command = new String(System.in.readAllBytes(), StandardCharsets.UTF_8).split("\0");
        reseed();
        Object rest = Arrays.copyOfRange(command, 1, command.length);
        try {
            Class.forName(command[0]).getMethod("main", String[].class).invoke(null, rest);
        } catch (InvocationTargetException failure) {
            throw failure.getCause();
        }
    }

    /** Otherwise all brokers would have the same jitter in their backoffs. */
    private static void reseed() throws ReflectiveOperationException {
        SecureRandom random = new SecureRandom();
        Field seeder = ThreadLocalRandom.class.getDeclaredField("seeder");
        seeder.setAccessible(true);
        ((AtomicLong) seeder.get(null)).set(random.nextLong());
        scala.util.Random$.MODULE$.setSeed(random.nextLong());
    }

    private static void runCluster(Path folder, String cluster) throws Exception {
        List<Server> servers = new ArrayList<>();
        for (int id = 1; id <= BROKERS; id++) {
            format(folder, cluster, id);
            servers.add(start(folder, id));
        }
        try (Admin admin = Admin.create(client())) {
            admin.createTopics(List.of(new NewTopic(TOPIC, BROKERS, (short) BROKERS))).all().get();
            Thread.sleep(1_000);
            sendAndRead(admin);
            admin.deleteRecords(Map.of(new TopicPartition(TOPIC, 0), RecordsToDelete.beforeOffset(1))).all().get();
            stop(servers.remove(BROKERS - 1));
            // Without this file the broker recovers its logs.
            Files.deleteIfExists(folder.resolve(BROKERS + "/.kafka_cleanshutdown"));
            servers.add(start(folder, BROKERS));
            Thread.sleep(1_000);
            admin.deleteTopics(List.of(TOPIC)).all().get();
        }
        while (!servers.isEmpty()) {
            stop(servers.remove(servers.size() - 1));
        }
    }

    private static void sendAndRead(Admin admin) throws Exception {
        try (var plain = new KafkaProducer<byte[], byte[]>(client());
                var transactional = new KafkaProducer<byte[], byte[]>(client("transactional.id", TOPIC));
                var member = new KafkaConsumer<byte[], byte[]>(client("group.id", TOPIC))) {
            member.subscribe(List.of(TOPIC));
            transactional.initTransactions();
            while (member.assignment().isEmpty()) {
                member.poll(Duration.ofMillis(100));
            }
            for (int round = 0; round < ROUNDS; round++) {
                TopicPartition partition = new TopicPartition(TOPIC, round % BROKERS);
                var record = new ProducerRecord<>(TOPIC, partition.partition(), new byte[4], new byte[100]);
                plain.send(record).get();
                member.poll(Duration.ofMillis(20));
                admin.listOffsets(Map.of(partition, OffsetSpec.latest())).all().get();
                if (round % 10 == 0) {
                    member.commitSync();
                    admin.describeMetadataQuorum().quorumInfo().get();
                    transactional.beginTransaction();
                    transactional.send(record).get();
                    transactional.sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(0)), member.groupMetadata());
                    if (round % 30 == 0) {
                        transactional.abortTransaction();
                    } else {
                        transactional.commitTransaction();
                    }
                }
                Thread.sleep(10);
            }
        }
    }

    private static Properties client(String... more) {
        Properties all = properties(more);
        all.putAll(properties("bootstrap.servers", "127.0.0.1:20001", "isolation.level", "read_committed"));
        for (String part : List.of("key", "value")) {
            all.put(part + ".serializer", ByteArraySerializer.class);
            all.put(part + ".deserializer", ByteArrayDeserializer.class);
        }
        return all;
    }

    private static Properties broker(Path folder, int id) {
        String listener = "PLAINTEXT://127.0.0.1:" + (20_000 + id);
        return properties(
                "node.id", "" + id,
                "process.roles", id == 1 ? "broker,controller" : "broker",
                "listeners", id == 1 ? listener + ",CONTROLLER://127.0.0.1:20000" : listener,
                "advertised.listeners", listener,
                "controller.listener.names", "CONTROLLER",
                "controller.quorum.voters", "1@127.0.0.1:20000",
                "log.dirs", folder.resolve("" + id).toString(),
                "broker.heartbeat.interval.ms", "100",
                "broker.session.timeout.ms", "1000",
                "group.initial.rebalance.delay.ms", "0",
                "log.cleaner.dedupe.buffer.size", "2097152",
                "metadata.max.idle.interval.ms", "100",
                "num.io.threads", "2",
                "num.network.threads", "1",
                "offsets.topic.num.partitions", "3",
                "transaction.state.log.num.partitions", "3");
    }

    private static Properties properties(String... namesAndValues) {
        Properties all = new Properties();
        for (int index = 0; index < namesAndValues.length; index += 2) {
            all.put(namesAndValues[index], namesAndValues[index + 1]);
        }
        return all;
    }

    private static void format(Path folder, String cluster, int id) throws Exception {
        Path config = folder.resolve(id + ".properties");
        try (var file = Files.newBufferedWriter(config)) {
            broker(folder, id).store(file, null);
        }
        try {
            String[] arguments = {"format", "--cluster-id", cluster, "--config", config.toString()};
            Class<?> tool = Class.forName("kafka.tools.StorageTool");
            tool.getMethod("execute", String[].class, PrintStream.class).invoke(null, arguments, System.out);
        } catch (NoSuchMethodException older) {
            // The tool of such a release would end the JVM, and its brokers need no more than this file.
            Path data = Files.createDirectory(folder.resolve("" + id));
            Files.writeString(data.resolve("meta.properties"), "version=1\ncluster.id=" + cluster + "\nnode.id=" + id);
        }
    }

    private static Server start(Path folder, int id) throws ReflectiveOperationException {
        // The constructors differ between releases, and this method does not.
        Method build = kafka.Kafka$.class.getDeclaredMethod("buildServer", Properties.class);
        build.setAccessible(true);
        Server server = (Server) build.invoke(kafka.Kafka$.MODULE$, broker(folder, id));
        server.startup();
        return server;
    }

    private static void stop(Server server) {
        server.shutdown();
        server.awaitShutdown();
    }
}
