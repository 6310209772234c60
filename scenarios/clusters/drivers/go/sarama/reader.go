package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"time"

	"driver/protocol"

	"github.com/IBM/sarama"
)

// reader turns the library's channel of each partition into polls.
type reader struct {
	group      string
	pollLimit  int
	autoCommit bool
	batches    chan *batch
	current    *batch
	// It ends when the reader is closed, or cannot go on.
	ctx    context.Context
	cancel context.CancelFunc
	client io.Closer
}

type batch struct {
	messages  []*sarama.ConsumerMessage
	session   sarama.ConsumerGroupSession
	processed chan struct{}
}

func (r *reader) start(request *protocol.Request) error {
	given := request.Consumer
	r.group, r.pollLimit, r.autoCommit = given.Text("group.id"), 500, given.Flag("enable.auto.commit")
	protocol.SetNumber(given, "max.poll.records", &r.pollLimit)
	r.batches = make(chan *batch)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	hasBothTimeouts := given.Has("request.timeout.ms") && given.Has("max.poll.interval.ms")
	brokers, config := newConfig(given)
	config.RackID = given.Text("client.rack")
	own := &config.Consumer
	given.SetMillis("fetch.max.wait.ms", &own.MaxWaitTime)
	protocol.SetNumber(given, "fetch.min.bytes", &own.Fetch.Min)
	protocol.SetNumber(given, "max.partition.fetch.bytes", &own.Fetch.Default)
	if given.Text("auto.offset.reset") == "earliest" {
		own.Offsets.Initial = sarama.OffsetOldest
	}
	if given.Text("isolation.level") == "read_committed" {
		own.IsolationLevel = sarama.ReadCommitted
	}
	if request.Assign != nil {
		return r.assign(brokers, config, request.Assign)
	}
	own.Offsets.AutoCommit.Enable = r.autoCommit
	given.SetMillis("auto.commit.interval.ms", &own.Offsets.AutoCommit.Interval)
	strategies := map[string]sarama.BalanceStrategy{
		"range": sarama.NewBalanceStrategyRange(), "roundrobin": sarama.NewBalanceStrategyRoundRobin(),
		"sticky": sarama.NewBalanceStrategySticky(),
	}
	if name := given.Text("partition.assignment.strategy"); name != "" {
		own.Group.Rebalance.GroupStrategies = []sarama.BalanceStrategy{strategies[name]}
	}
	if given.Has("max.poll.interval.ms") {
		own.Group.Rebalance.Timeout = given.Millis("max.poll.interval.ms")
		protocol.Translated["max.poll.interval.ms"] = "Rebalance.Timeout"
	}
	given.SetMillis("session.timeout.ms", &own.Group.Session.Timeout)
	given.SetMillis("heartbeat.interval.ms", &own.Group.Heartbeat.Interval)
	own.Group.InstanceId = given.Text("group.instance.id")
	if hasBothTimeouts && config.Net.ReadTimeout <= own.Group.Rebalance.Timeout {
		config.Net.ReadTimeout += own.Group.Rebalance.Timeout
		protocol.Translated["request.timeout.ms"] = fmt.Sprint(config.Net.ReadTimeout.Milliseconds(), " in groups, to outlast a JoinGroup")
	}
	group, err := sarama.NewConsumerGroup(brokers, r.group, config)
	if err != nil {
		return err
	}
	r.client = group
	go func() {
		for r.ctx.Err() == nil {
			if err := group.Consume(r.ctx, request.Subscribe, r); err != nil {
				log.Print(err)
				time.Sleep(protocol.PollTime)
			}
		}
	}()
	return nil
}

func (r *reader) assign(brokers []string, config *sarama.Config, places []protocol.Place) error {
	consumer, err := sarama.NewConsumer(brokers, config)
	if err != nil {
		return err
	}
	r.client = consumer
	for _, place := range places {
		partition, err := consumer.ConsumePartition(place.Topic, place.Partition, config.Consumer.Offsets.Initial)
		if err != nil {
			return err
		}
		go func() {
			r.forward(r.ctx, partition.Messages(), nil)
			partition.AsyncClose()
			r.cancel()
		}()
	}
	return nil
}

func (r *reader) Setup(session sarama.ConsumerGroupSession) error {
	protocol.Rebalanced("assigned", session.Claims())
	return nil
}

func (r *reader) Cleanup(session sarama.ConsumerGroupSession) error {
	protocol.Rebalanced("revoked", session.Claims())
	return nil
}

func (r *reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	r.forward(session.Context(), claim.Messages(), session)
	return nil
}

// forward offers the messages of a partition to polls, and never returns while some are being processed.
func (r *reader) forward(ctx context.Context, messages <-chan *sarama.ConsumerMessage, session sarama.ConsumerGroupSession) {
	for {
		next := &batch{session: session, processed: make(chan struct{})}
		for len(next.messages) == 0 || len(next.messages) < r.pollLimit && len(messages) > 0 {
			select {
			case message, isOpen := <-messages:
				if !isOpen {
					return
				}
				next.messages = append(next.messages, message)
			case <-ctx.Done():
				return
			}
		}
		select {
		case r.batches <- next:
			<-next.processed
		case <-ctx.Done():
			return
		}
	}
}

func (r *reader) mark() {
	r.current.session.MarkMessage(r.current.messages[len(r.current.messages)-1], "")
}

func (r *reader) finishBatch() {
	if r.current == nil {
		return
	}
	if r.autoCommit {
		r.mark()
	}
	close(r.current.processed)
	r.current = nil
}

func (r *reader) poll() protocol.Response {
	r.finishBatch()
	records := []protocol.Record{}
	select {
	case r.current = <-r.batches:
		for _, one := range r.current.messages {
			place := protocol.Place{Topic: one.Topic, Partition: one.Partition, Offset: one.Offset}
			headers := []protocol.Header{}
			for _, header := range one.Headers {
				headers = append(headers, protocol.Header{Key: string(header.Key), Value: header.Value})
			}
			records = append(records, protocol.Record{
				Place: place, Timestamp: one.Timestamp.UnixMilli(), Key: one.Key, Value: one.Value, Headers: headers,
			})
		}
	case <-r.ctx.Done():
		response := result(errors.New("a partition's consumer has ended"))
		response["fatal"] = true
		return response
	case <-time.After(protocol.PollTime):
	}
	return protocol.Response{"records": records}
}

func (r *reader) close() {
	r.finishBatch()
	r.cancel()
	if r.client != nil {
		if err := r.client.Close(); err != nil {
			log.Print(err)
		}
	}
}
