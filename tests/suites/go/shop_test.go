// A Testcontainers suite that knows nothing of Tribunal. The planted bug: the producer of orders is not idempotent.
package shop

import (
	"testing"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/testcontainers/testcontainers-go/modules/postgres"
	"github.com/twmb/franz-go/pkg/kgo"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestTheDatabaseHasItsTables(t *testing.T) {
	server, err := postgres.Run(t.Context(), "postgres:16-alpine", postgres.WithDatabase("shop"),
		postgres.WithInitScripts("../python/shop.sql"), postgres.BasicWaitStrategies())
	testcontainers.CleanupContainer(t, server)
	check(t, err)
	for table, wanted := range map[string]int{"orders": 0, "missing": 1} {
		code, _, err := server.Exec(t.Context(), []string{"psql", "-U", "postgres", "-d", "shop", "-c", "TABLE " + table})
		if err != nil || code != wanted {
			t.Errorf("%s: exit code %d, %v", table, code, err)
		}
	}
}

func TestEveryOrderArrivesOnce(t *testing.T) {
	server, err := kafka.Run(t.Context(), "confluentinc/confluent-local:7.5.0")
	testcontainers.CleanupContainer(t, server)
	check(t, err)
	brokers, err := server.Brokers(t.Context())
	check(t, err)
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.AllowAutoTopicCreation(), kgo.DisableIdempotentWrite())
	check(t, err)
	defer client.Close()
	for order := range int64(3) {
		record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).First()
		check(t, err)
		if record.Offset != order {
			t.Fatalf("order %d has offset %d", order, record.Offset)
		}
	}
}
