import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Objects;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import tribunal.junit.Tribunal;

class ProbeTest {
    @RegisterExtension
    static final Tribunal cluster = new Tribunal(System.getenv("FLAGS").replace(' ', '\n').lines().toArray(String[]::new));

    /** A nested class shares the outer class's brokers. */
    @Nested
    class Inner {
        @Test
        void everyCall() {
            assertEquals(System.getenv("WANT_BOOTSTRAP"), cluster.bootstrap());
            assertEquals(System.getenv("WANT_REGISTRY"), Objects.toString(cluster.registry(), ""));
            cluster.inject("pause = { broker = 1 }");
            cluster.heal();
            cluster.waitFor("leader a&b/0");
            assertTrue(cluster.state().contains("brokers"));
        }
    }
}
