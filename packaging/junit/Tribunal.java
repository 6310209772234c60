import java.io.IOException;
import java.io.UncheckedIOException;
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
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Kafka brokers for a JUnit test class, with fault injection. The jar has this class in the package {@code tribunal.junit}.
 * The file also works alone, copied beside your tests.
 *
 * <pre>
 * &#64;RegisterExtension
 * static final Tribunal cluster = new Tribunal("--brokers", "3", "--create", "orders:3:3");
 * </pre>
 *
 * It needs Java 25. Environment: TRIBUNAL names the binary (default: {@code tribunal} on PATH), TRIBUNAL_TIMEOUT limits each
 * wait (seconds), and TRIBUNAL_CONSOLE attaches to a running cluster. TRIBUNAL_WORLD is the default for {@code --world}, such as
 * {@code processes} or {@code kafka:4.1.1}.
 */
public final class Tribunal implements BeforeAllCallback, AfterTestExecutionCallback, AfterAllCallback {
    /** {@code serve} prints this line once clients can connect. */
    private static final Pattern READY = Pattern.compile(
        "(?m)^ready: .* bootstrap\\.servers=(\\S+), (?:schema\\.registry\\.url=(\\S+), )?.*console=(http:[^\\s,]+).*\\n");
    private static final Pattern TOKEN = Pattern.compile("[?&]token=([^&]+)");

    private final List<String> flags;
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    /** The class that started the brokers. JUnit also calls the extension for each of its {@code @Nested} classes. */
    private ExtensionContext owner;
    private Duration timeout;
    private Process process;
    private Path report;
    private String bootstrap;
    private String registry;
    private URI console;
    private volatile boolean failed;

    /** Brokers on free ports, with flags of {@code tribunal serve}. They run while the tests of the class do. */
    public Tribunal(String... flags) {
        this.flags = List.of(flags);
    }

    /** The value for a client's {@code bootstrap.servers}. */
    public String bootstrap() {
        return bootstrap;
    }

    /** The schema registry's URL, or null if there is none. */
    public String registry() {
        return registry;
    }

    /** Injects a fault, given as the keys of a {@code [[fault]]}: {@code crash = { broker = "leader:orders/0" }}. */
    public void inject(String fault) {
        ask("POST", "/faults", fault, Duration.ZERO);
    }

    /** Ends every fault. Brokers that are down start again. */
    public void heal() {
        ask("DELETE", "/faults", "", Duration.ZERO);
    }

    /** Waits up to 30 s for a condition, such as {@code in-sync}, {@code leader orders/0} or {@code lag billing 0}. */
    public void waitFor(String condition) {
        waitFor(condition, Duration.ofSeconds(30));
    }

    /** Waits up to the given time for a condition. */
    public void waitFor(String condition, Duration within) {
        String until = URLEncoder.encode(condition, StandardCharsets.UTF_8);
        ask("GET", "/wait?until=" + until + "&within=" + within.toMillis() + "ms", "", within);
    }

    /** Brokers, topics, groups and faults as JSON. */
    public String state() {
        return ask("GET", "/state", "", Duration.ZERO);
    }

    @Override
    public void beforeAll(ExtensionContext context) throws Exception {
        if (owner != null) {
            return;
        }
        // The first start of a Kafka release downloads it.
        String seconds = environment("TRIBUNAL_TIMEOUT", world().startsWith("kafka") ? "600" : "120");
        if (!seconds.matches("[1-9][0-9]{0,5}")) {
            throw error("TRIBUNAL_TIMEOUT is `" + seconds + "`; set it to whole seconds from 1 to 999999");
        }
        timeout = Duration.ofSeconds(Long.parseLong(seconds));
        String url = environment("TRIBUNAL_CONSOLE", null);
        if (url == null) {
            spawn();
        } else {
            attach(url);
        }
        owner = context;
    }

    @Override
    public void afterTestExecution(ExtensionContext context) {
        if (context.getExecutionException().isPresent()) {
            failed = true;
        }
    }

    /** Stops the brokers, unless attached. Fails if they violated a property. Keeps the report if a test failed. */
    @Override
    public void afterAll(ExtensionContext context) throws Exception {
        if (context != owner) {
            return;
        }
        owner = null;
        if (process == null) {
            return;
        }
        String state;
        try {
            state = failed ? state() : "";
        } catch (IllegalStateException error) {
            // The brokers must stop even if their console does not respond.
            state = "";
        }
        // Closing the pipe is not enough while a forked child has it open.
        try (var input = process.getOutputStream()) {
            input.write('\n');
        } catch (IOException ignored) {
            // The brokers have ended already, and their exit code says why.
        }
        if (!exits(timeout)) {
            throw kill("stop");
        }
        if (process.exitValue() != 0) {
            throw exitError();
        }
        log().lines().filter(line -> line.startsWith("warning: ")).forEach(System.err::println);
        if (failed) {
            Files.writeString(report, state, StandardOpenOption.APPEND);
            System.err.println("report of the brokers: " + report);
        } else {
            Files.delete(report);
        }
    }

    private void attach(String url) {
        bootstrap = environment("TRIBUNAL_BOOTSTRAP", null);
        registry = environment("SCHEMA_REGISTRY_URL", null);
        if (bootstrap == null || !url.matches("http://\\S+")) {
            throw error("to attach, set TRIBUNAL_CONSOLE to http://HOST:PORT/ and TRIBUNAL_BOOTSTRAP to the brokers");
        }
        console = URI.create(url);
        ask("POST", "/attach", flags.stream().map(Tribunal::json).collect(Collectors.joining(",", "[", "]")), Duration.ZERO);
    }

    private void spawn() throws IOException {
        List<String> command = new ArrayList<>(List.of(environment("TRIBUNAL", "tribunal"), "serve"));
        for (String name : List.of("--console", "--listen")) {
            if (!hasFlag(name)) {
                command.add(name + "=127.0.0.1:0");
            }
        }
        if (!hasFlag("--world") && !world().isEmpty()) {
            command.add("--world=" + world());
        }
        command.addAll(flags);
        // The brokers end with `read`: at a line of input, or with this process, however that ends.
        command.addAll(List.of("--", "sh", "-c", "read -r line || true"));
        report = Files.createTempFile("tribunal-", ".log");
        try {
            process = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(report.toFile()).start();
        } catch (IOException error) {
            Files.delete(report);
            throw new IllegalStateException(error.getMessage() + "; set TRIBUNAL to the path of `tribunal`");
        }
        long started = System.nanoTime();
        Matcher ready = READY.matcher("");
        while (!ready.reset(log()).find()) {
            if (exits(Duration.ofMillis(10))) {
                throw exitError();
            }
            if (System.nanoTime() - started > timeout.toNanos()) {
                throw kill("start");
            }
        }
        bootstrap = ready.group(1);
        registry = ready.group(2);
        console = URI.create(ready.group(3));
    }

    private boolean hasFlag(String name) {
        return flags.stream().anyMatch(flag -> flag.equals(name) || flag.startsWith(name + "="));
    }

    /** The value of {@code --world}, or else of TRIBUNAL_WORLD. It is empty for brokers in one process. */
    private String world() {
        Matcher found = Pattern.compile("(?:^| )--world[ =](\\S*)").matcher(String.join(" ", flags));
        return found.find() ? found.group(1) : environment("TRIBUNAL_WORLD", "");
    }

    /** Sends a request to the console, which may hold it for the duration {@code wait}. */
    private String ask(String method, String path, String body, Duration wait) {
        if (console == null) {
            throw error("the brokers have not started; put @RegisterExtension on a static field");
        }
        var request = HttpRequest.newBuilder(console.resolve(path)).method(method, BodyPublishers.ofString(body));
        Matcher token = TOKEN.matcher(console.toString());
        if (token.find()) {
            request.header("Authorization", "Bearer " + token.group(1));
        }
        // The timeout of HttpRequest does not cover the response body.
        var pending = http.sendAsync(request.build(), BodyHandlers.ofString());
        try {
            var response = pending.get(timeout.plus(wait).toMillis(), TimeUnit.MILLISECONDS);
            if (response.statusCode() != 200) {
                throw error("HTTP " + response.statusCode() + ": " + response.body());
            }
            return response.body();
        } catch (ExecutionException | TimeoutException error) {
            pending.cancel(true);
            // If the brokers are exiting, their log explains more than the socket error.
            if (process != null && exits(Duration.ofSeconds(2))) {
                throw exitError();
            }
            throw error("no response from the console at " + console.getAuthority() + " to " + method + " " + path + ": " + error);
        } catch (InterruptedException error) {
            throw new IllegalStateException("interrupted", error);
        }
    }

    private boolean exits(Duration within) {
        try {
            return process.waitFor(within.toMillis(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException error) {
            throw new IllegalStateException("interrupted", error);
        }
    }

    private String log() {
        try {
            return new String(Files.readAllBytes(report), StandardCharsets.UTF_8);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private IllegalStateException kill(String action) {
        process.destroyForcibly();
        return failure("did not " + action + " within " + timeout.toSeconds() + " s (TRIBUNAL_TIMEOUT)");
    }

    private IllegalStateException exitError() {
        return failure("ended with " + process.exitValue());
    }

    private IllegalStateException failure(String what) {
        List<String> lines = log().lines().toList();
        String last = String.join("\n", lines.subList(Math.max(0, lines.size() - 10), lines.size()));
        return error("`tribunal serve` " + what + ":\n" + last);
    }

    private IllegalStateException error(String message) {
        return new IllegalStateException(report == null ? message : message + "\nreport of the brokers: " + report);
    }

    private static String environment(String name, String fallback) {
        String value = System.getenv(name);
        return value == null || value.isEmpty() ? fallback : value;
    }

    private static String json(String text) {
        return text.chars()
            .mapToObj(c -> c < ' ' || c == '"' || c == '\\' ? String.format("\\u%04x", c) : String.valueOf((char) c))
            .collect(Collectors.joining("", "\"", "\""));
    }
}
