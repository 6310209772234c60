// sarama and kafka-go produce, consume in groups and administer. sarama also uses transactions, and older requests that other
// clients no longer send. Argument: a broker.
package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

const (
	records      = 3000
	transactions = 10
	patience     = 30 * time.Second
)

func check(what string, err error) {
	if err != nil {
		fmt.Println(what+":", err)
		os.Exit(1)
	}
}

// A member of a group that notes what it has read.
type member struct {
	mu   *sync.Mutex
	seen map[string]int
}

func (m member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (m member) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.mu.Lock()
		m.seen[string(message.Value)]++
		m.mu.Unlock()
		session.MarkMessage(message, "")
	}
	return nil
}

func (m member) count() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.seen)
}

func withSarama(broker string) {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Compression = sarama.CompressionZSTD
	config.Producer.Transaction.ID = "sarama"
	config.Net.MaxOpenRequests = 1
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{sarama.NewBalanceStrategySticky()}
	admin, err := sarama.NewClusterAdmin([]string{broker}, config)
	check("sarama connects", err)
	check("sarama creates a topic", admin.CreateTopic("sarama", &sarama.TopicDetail{NumPartitions: 4, ReplicationFactor: 3}, false))
	producer, err := sarama.NewSyncProducer([]string{broker}, config)
	check("sarama opens a producer", err)
	for transaction := 0; transaction < transactions; transaction++ {
		check("sarama begins", producer.BeginTxn())
		var messages []*sarama.ProducerMessage
		for i := 0; i < records/transactions; i++ {
			value := sarama.StringEncoder(fmt.Sprintf("%d-%d", transaction, i))
			messages = append(messages, &sarama.ProducerMessage{Topic: "sarama", Value: value})
		}
		check("sarama sends", producer.SendMessages(messages))
		if transaction%2 == 1 {
			check("sarama aborts", producer.AbortTxn())
		} else {
			check("sarama commits", producer.CommitTxn())
		}
	}
	readInGroup(broker, config)
	administer(admin)
}

// Two members read what was committed, each record once.
func readInGroup(broker string, config *sarama.Config) {
	reader := member{&sync.Mutex{}, map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var members sync.WaitGroup
	for i := 0; i < 2; i++ {
		group, err := sarama.NewConsumerGroup([]string{broker}, "sarama", config)
		check("sarama opens a group", err)
		members.Add(1)
		go func() {
			defer members.Done()
			for ctx.Err() == nil {
				check("sarama reads in a group", group.Consume(ctx, []string{"sarama"}, reader))
			}
			check("sarama leaves a group", group.Close())
		}()
	}
	for deadline := time.Now().Add(patience); reader.count() < records/2 && time.Now().Before(deadline); {
		time.Sleep(100 * time.Millisecond)
	}
	cancel()
	members.Wait()
	if len(reader.seen) != records/2 {
		check("sarama reads", fmt.Errorf("%d records of %d", len(reader.seen), records/2))
	}
	fmt.Printf("sarama: %d committed records, none of %d aborted ones\n", len(reader.seen), records/2)
}

func administer(admin sarama.ClusterAdmin) {
	offsets, err := admin.ListConsumerGroupOffsets("sarama", nil)
	check("sarama asks for all offsets", err)
	committed := int64(0)
	for _, partition := range offsets.Blocks["sarama"] {
		committed += partition.Offset
	}
	// The members have marked each committed record, but not the aborted ones and the markers behind the last one.
	if committed < records/2 {
		check("sarama asks for all offsets", fmt.Errorf("%d are committed, of %d records", committed, records))
	}
	check("sarama deletes a group", admin.DeleteConsumerGroup("sarama"))
	week, day := "604800000", "86400000"
	// The second request takes back the setting of the first one, which it does not name.
	for _, settings := range []map[string]*string{{"segment.ms": &day}, {"retention.ms": &week}} {
		check("sarama replaces settings", admin.AlterConfig(sarama.TopicResource, "sarama", settings, false))
	}
	// The broker that answers may not have applied the last change yet.
	for deadline := time.Now().Add(patience); ; time.Sleep(100 * time.Millisecond) {
		settings, err := admin.DescribeConfig(sarama.ConfigResource{Type: sarama.TopicResource, Name: "sarama"})
		check("sarama asks for settings", err)
		for _, setting := range settings {
			if setting.Name == "retention.ms" && setting.Value != week || setting.Name == "segment.ms" && setting.Value == day {
				err = fmt.Errorf("%s is %s", setting.Name, setting.Value)
			}
		}
		if err == nil || time.Now().After(deadline) {
			check("sarama asks for settings", err)
			break
		}
	}
	check("sarama adds partitions", admin.CreatePartitions("sarama", 6, nil, false))
	check("sarama deletes records", admin.DeleteRecords("sarama", map[int32]int64{0: 10}))
	_, err = admin.DescribeLogDirs([]int32{1, 2})
	check("sarama asks for log directories", err)
	check("sarama deletes a topic", admin.DeleteTopic("sarama"))
}

func withKafkaGo(broker string) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	client := &kafka.Client{Addr: kafka.TCP(broker)}
	topic := kafka.TopicConfig{Topic: "kafka-go", NumPartitions: 3, ReplicationFactor: 3}
	created, err := client.CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})
	check("kafka-go creates a topic", err)
	check("kafka-go creates a topic", created.Errors["kafka-go"])
	writer := &kafka.Writer{Addr: kafka.TCP(broker), Topic: "kafka-go", Balancer: &kafka.Hash{}, RequiredAcks: kafka.RequireAll,
		BatchTimeout: 5 * time.Millisecond, Compression: kafka.Lz4}
	var messages []kafka.Message
	for i := 0; i < records; i++ {
		messages = append(messages, kafka.Message{Key: []byte(fmt.Sprint(i % 50)), Value: []byte(fmt.Sprint(i))})
	}
	check("kafka-go writes", writer.WriteMessages(ctx, messages...))
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{broker}, GroupID: "kafka-go", Topic: "kafka-go",
		StartOffset: kafka.FirstOffset, MaxWait: 200 * time.Millisecond})
	seen := map[string]bool{}
	for len(seen) < records {
		message, err := reader.ReadMessage(ctx)
		check(fmt.Sprintf("kafka-go reads after %d records", len(seen)), err)
		seen[string(message.Value)] = true
	}
	check("kafka-go leaves", reader.Close())
	fmt.Printf("kafka-go: %d records\n", len(seen))
}

func main() {
	withKafkaGo(os.Args[1])
	withSarama(os.Args[1])
}
