package orders

import (
	"os"
	"strings"
	"testing"
	"time"

	"tribunal-kafka/tribunal"
)

func TestEveryCall(t *testing.T) {
	// Without flags the slice is nil, as in Start(t).
	cluster := tribunal.Start(t, append([]string(nil), strings.Fields(os.Getenv("FLAGS"))...)...)
	if cluster.Bootstrap != os.Getenv("WANT_BOOTSTRAP") || cluster.Registry != os.Getenv("WANT_REGISTRY") {
		t.Fatalf("bootstrap %q, registry %q", cluster.Bootstrap, cluster.Registry)
	}
	cluster.Inject("pause = { broker = 1 }")
	cluster.Heal()
	cluster.WaitFor("leader a&b/0", 30*time.Second)
	if state := cluster.State(); !strings.Contains(state, "brokers") {
		t.Fatal(state)
	}
}
