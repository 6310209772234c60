import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Real Kafka brokers that the tests of a class can break. Copy this file beside your tests.
 *
 * <pre>
 * &#64;RegisterExtension
 * static final Tribunal cluster = new Tribunal("--brokers", "3", "--create", "orders:3:3");
 * </pre>
 *
 * It runs the program {@code tribunal} of PATH, or of the environment variable TRIBUNAL, and needs only Java 17 and JUnit 5.
 */
public final class Tribunal implements BeforeAllCallback, AfterTestExecutionCallback, AfterAllCallback {
    /** What {@code serve} says once clients can connect. */
    private static final Pattern READY =
        Pattern.compile("^ready: .* bootstrap\\.servers=(\\S+), .*console=(http:\\S+)/\\n", Pattern.MULTILINE);
    /**
     * A crash is noticed after 2 s instead of 9 s, and a group's first member gets its partitions at once. Your flags come
     * later and win.
     */
    private static final List<String> QUICK = List.of(
        "--config=broker.session.timeout.ms=2000", "--config=broker.heartbeat.interval.ms=500",
        "--config=group.initial.rebalance.delay.ms=0");

    private final List<String> flags;
    private final HttpClient http = HttpClient.newHttpClient();
    private Process process;
    private Path report;
    private String bootstrap;
    private String console;
    private boolean failed;

    /** Brokers on free ports, with flags of {@code tribunal serve}. They run while the tests of the class do. */
    public Tribunal(String... flags) {
        this.flags = List.of(flags);
    }

    /** The brokers' address for clients. */
    public String bootstrap() {
        return bootstrap;
    }

    /** Lets a fault begin: the keys of a {@code [[fault]]}, such as {@code crash = { broker = "leader:orders/0" }}. */
    public void inject(String fault) {
        ask("POST", "/faults", fault);
    }

    /** Ends every fault. Brokers that are down start again. */
    public void heal() {
        ask("DELETE", "/faults", "");
    }

    /** Waits up to 30 s for a condition, such as {@code in-sync}, {@code leader orders/0} or {@code lag billing 0}. */
    public void waitFor(String condition) {
        ask("GET", "/wait?within=30s&until=" + URLEncoder.encode(condition, StandardCharsets.UTF_8), "");
    }

    /** Brokers, topics, groups and faults as JSON. */
    public String state() {
        return ask("GET", "/state", "");
    }

    @Override
    public void beforeAll(ExtensionContext context) throws Exception {
        String program = System.getenv().getOrDefault("TRIBUNAL", "tribunal");
        List<String> command = new ArrayList<>(List.of(program, "serve", "--console", "127.0.0.1:0"));
        command.addAll(QUICK);
        command.addAll(flags);
        if (!flags.contains("--listen")) {
            command.addAll(List.of("--listen", "127.0.0.1:0"));
        }
        // The brokers end with `cat`, and `cat` ends with this process, however that ends.
        command.addAll(List.of("--", "cat"));
        report = Files.createTempFile("tribunal-", ".log");
        try {
            process = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(report.toFile()).start();
        } catch (IOException error) {
            Files.delete(report);
            throw new IllegalStateException(error.getMessage() + "; set TRIBUNAL to the path of `tribunal`");
        }
        Matcher ready = READY.matcher(Files.readString(report));
        while (!ready.find()) {
            if (!process.isAlive()) {
                throw ended();
            }
            Thread.sleep(10);
            ready = READY.matcher(Files.readString(report));
        }
        bootstrap = ready.group(1);
        console = ready.group(2);
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        failed |= context.getExecutionException().isPresent();
    }

    /** Ends the brokers. Fails if they broke a promise. The report stays if a test has failed. */
    @Override
    public void afterAll(ExtensionContext context) throws Exception {
        if (bootstrap == null) {
            return;
        }
        String state = failed && process.isAlive() ? state() : "";
        process.getOutputStream().close();
        if (process.waitFor() != 0) {
            throw ended();
        }
        Files.readAllLines(report).stream().filter(line -> line.startsWith("warning: ")).forEach(System.err::println);
        if (failed) {
            Files.writeString(report, state, StandardOpenOption.APPEND);
            System.err.println("report of the brokers: " + report);
        } else {
            Files.delete(report);
        }
    }

    private String ask(String method, String path, String body) {
        HttpRequest request =
            HttpRequest.newBuilder(URI.create(console + path)).method(method, BodyPublishers.ofString(body)).build();
        try {
            var response = http.send(request, BodyHandlers.ofString());
            if (response.statusCode() != 200) {
                throw new IllegalStateException(response.body() + "\nreport of the brokers: " + report);
            }
            return response.body();
        } catch (IOException error) {
            throw ended();
        } catch (InterruptedException error) {
            throw new IllegalStateException("interrupted", error);
        }
    }

    private IllegalStateException ended() {
        try {
            int code = process.waitFor();
            List<String> said = Files.readAllLines(report);
            String last = String.join("\n", said.subList(Math.max(0, said.size() - 10), said.size()));
            return new IllegalStateException(
                "`tribunal serve` ended with " + code + ":\n" + last + "\nreport of the brokers: " + report);
        } catch (IOException | InterruptedException error) {
            return new IllegalStateException("`tribunal serve` has ended", error);
        }
    }
}
