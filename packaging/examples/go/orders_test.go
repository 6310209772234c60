package orders

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"tribunal-kafka/tribunal"
)

func TestEveryOrderSurvivesACrash(t *testing.T) {
	cluster := tribunal.Start(t, "--brokers", "3", "--create", "orders:1:3")
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(cluster.Bootstrap, ",")...), kgo.DefaultProduceTopic("orders"),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
	)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for n := range 200 {
		if n == 100 {
			cluster.Inject("crash = { broker = \"leader:orders/0\" }\nrestart_after = \"1s\"")
		}
		if err := client.ProduceSync(t.Context(), kgo.StringRecord(strconv.Itoa(n))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	cluster.WaitFor("in-sync", 30*time.Second)

	for next := 0; next < 200; {
		client.PollFetches(t.Context()).EachRecord(func(order *kgo.Record) {
			if string(order.Value) != strconv.Itoa(next) {
				t.Errorf("order %s came instead of %d", order.Value, next)
			}
			next++
		})
	}
}
