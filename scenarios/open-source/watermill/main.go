// Copies the topic "in" to the topic "out" with Watermill. The publisher has its default settings, unless ACKS is "all".
package main

import (
	"context"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
	"github.com/ThreeDotsLabs/watermill"
	"github.com/ThreeDotsLabs/watermill-kafka/v3/pkg/kafka"
)

func main() {
	brokers := strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	logger := watermill.NewStdLogger(false, false)

	output := kafka.PublisherConfig{Brokers: brokers, Marshaler: kafka.DefaultMarshaler{}}
	if os.Getenv("ACKS") == "all" {
		output.OverwriteSaramaConfig = kafka.DefaultSaramaSyncPublisherConfig()
		output.OverwriteSaramaConfig.Producer.RequiredAcks = sarama.WaitForAll
	}
	publisher := must(kafka.NewPublisher(output, logger))

	input := kafka.SubscriberConfig{Brokers: brokers, Unmarshaler: kafka.DefaultMarshaler{}, ConsumerGroup: "relay"}
	input.OverwriteSaramaConfig = kafka.DefaultSaramaSubscriberConfig()
	input.OverwriteSaramaConfig.Consumer.Offsets.Initial = sarama.OffsetOldest
	subscriber := must(kafka.NewSubscriber(input, logger))

	for record := range must(subscriber.Subscribe(context.Background(), "in")) {
		if err := publisher.Publish("out", record.Copy()); err != nil {
			log.Print(err)
			record.Nack()
		} else {
			record.Ack()
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
