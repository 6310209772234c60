// A correct franz-go service that copies orders at least once, for the benchmark in scenarios/bench/hunts.
package main

import (
	"context"
	"log"

	"examples/env"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	ctx := context.Background()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(env.Brokers...),
		kgo.ConsumerGroup("relay"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
	)
	if err != nil {
		log.Fatal(err)
	}
	for {
		orders := client.PollRecords(ctx, 10).Records()
		var copies []*kgo.Record
		for _, order := range orders {
			copies = append(copies, &kgo.Record{Topic: "copies", Key: order.Key, Value: order.Value})
		}
		if err := client.ProduceSync(ctx, copies...).FirstErr(); err != nil {
			log.Fatal(err)
		}
		if err := client.CommitRecords(ctx, orders...); err != nil {
			log.Print(err)
		}
	}
}
