// Writes clicks with kafka-go, and checks that all of them can be read.
//
// Mistake: a Writer literal defaults to acks=0, so WriteMessages succeeds whatever becomes of the records.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"examples/env"
	"github.com/segmentio/kafka-go"
)

const clicks = 10

func write() {
	writer := &kafka.Writer{Addr: kafka.TCP(env.Brokers...), Topic: "clicks", BatchTimeout: 10 * time.Millisecond}
	if env.Fixed {
		writer.RequiredAcks = kafka.RequireAll
	}
	defer writer.Close()
	for n := 0; n < clicks; {
		if err := writer.WriteMessages(context.Background(), kafka.Message{Value: fmt.Appendf(nil, "click-%d", n)}); err != nil {
			log.Printf("trying again after: %v", err)
			time.Sleep(200 * time.Millisecond)
			continue
		}
		n++
	}
}

func main() {
	write()
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: env.Brokers, Topic: "clicks", MaxWait: 500 * time.Millisecond})
	defer reader.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	seen := map[string]bool{}
	for len(seen) < clicks {
		message, err := reader.ReadMessage(ctx)
		if err == nil {
			seen[string(message.Value)] = true
		} else if ctx.Err() != nil {
			log.Fatalf("only %d of %d clicks arrived", len(seen), clicks)
		}
	}
}
