// Drives Sarama.
package main

import (
	"errors"
	"fmt"
	"log"
	"strings"
	"time"

	"driver/protocol"

	"github.com/IBM/sarama"
)

const supports = "assign auto-commit idempotence ordering pipeline static subscribe transactions"

// The library keeps state for each possible retry of each partition.
const mostRetries = 10_000

type driver struct {
	producer sarama.AsyncProducer
	reader   *reader
}

func main() {
	sarama.Logger = log.Default()
	protocol.Serve("sarama", supports, new(driver).perform)
}

func (d *driver) perform(request *protocol.Request) protocol.Response {
	switch request.Op {
	case "open":
		d.close()
		var err error
		if request.Producer != nil {
			d.producer, err = newProducer(request.Producer)
		}
		if request.Consumer != nil && err == nil {
			d.reader = new(reader)
			err = d.reader.start(request)
		}
		if err != nil {
			return result(err)
		}
		return request.Opened()
	case "send":
		d.producer.Input() <- message(request)
		return nil
	case "begin_transaction":
		return result(d.producer.BeginTxn())
	case "commit_transaction":
		for _, one := range request.Offsets {
			last := &sarama.ConsumerMessage{Topic: one.Topic, Partition: one.Partition, Offset: one.Offset - 1}
			if err := d.producer.AddMessageToTxn(last, d.reader.group, nil); err != nil {
				return protocol.Result(err, "fail")
			}
		}
		err := d.producer.CommitTxn()
		if d.producer.TxnStatus()&sarama.ProducerTxnFlagAbortableError != 0 {
			return protocol.Result(err, "fail")
		}
		return result(err)
	case "abort_transaction":
		return result(d.producer.AbortTxn())
	case "poll":
		return d.reader.poll()
	case "commit":
		d.reader.mark()
		d.reader.current.session.Commit()
		return protocol.Result(errors.New("the library reports no result of a commit"), "unknown")
	default:
		d.close()
		return result(nil)
	}
}

func (d *driver) close() {
	if d.producer != nil {
		d.producer.AsyncClose()
	}
	if d.reader != nil {
		d.reader.close()
	}
	*d = driver{}
}

func result(err error) protocol.Response {
	if errors.As(err, new(sarama.ConfigurationError)) {
		return protocol.Result(err, "unsupported")
	}
	response := protocol.Result(err, "unknown")
	if code := sarama.ErrUnknown; errors.As(err, &code) {
		response["code"] = int16(code)
	}
	return response
}

func newConfig(given protocol.Settings) ([]string, *sarama.Config) {
	config, backoff := sarama.NewConfig(), given.Backoff()
	config.Version = sarama.V3_3_0_0
	config.ClientID = given.Text("client.id")
	given.SetMillis("request.timeout.ms", &config.Net.ReadTimeout)
	given.SetMillis("socket.connection.setup.timeout.ms", &config.Net.DialTimeout)
	given.SetMillis("metadata.max.age.ms", &config.Metadata.RefreshFrequency)
	if backoff != nil {
		config.Producer.Retry.BackoffFunc = func(retries, _ int) time.Duration { return backoff(retries) }
		config.Consumer.Retry.BackoffFunc = backoff
	}
	return strings.Split(given.Text("bootstrap.servers"), ","), config
}

func newProducer(given protocol.Settings) (sarama.AsyncProducer, error) {
	hasTimeout := given.Has("request.timeout.ms")
	brokers, config := newConfig(given)
	own := &config.Producer
	own.Return.Successes, own.Partitioner = true, sarama.NewManualPartitioner
	if hasTimeout {
		own.Timeout = config.Net.ReadTimeout
	}
	own.RequiredAcks = sarama.RequiredAcks(given.Number("acks"))
	own.Idempotent = given.Flag("enable.idempotence")
	protocol.SetNumber(given, "max.request.size", &own.MaxMessageBytes)
	if protocol.SetNumber(given, "retries", &own.Retry.Max); own.Retry.Max > mostRetries {
		own.Retry.Max = mostRetries
		protocol.Translated["retries"] = fmt.Sprint(mostRetries, ", because it keeps state for each")
	}
	if given.SetMillis("linger.ms", &own.Flush.Frequency); own.Flush.Frequency > 0 {
		protocol.SetNumber(given, "batch.size", &own.Flush.Bytes)
	}
	const inFlight = "max.in.flight.requests.per.connection"
	if protocol.SetNumber(given, inFlight, &config.Net.MaxOpenRequests); own.Idempotent && config.Net.MaxOpenRequests != 1 {
		config.Net.MaxOpenRequests = 1
		protocol.Translated[inFlight] = "1, which it requires for idempotence"
	}
	own.Transaction.ID = given.Text("transactional.id")
	given.SetMillis("transaction.timeout.ms", &own.Transaction.Timeout)
	if codec := given.Text("compression.type"); codec != "" {
		if err := own.Compression.UnmarshalText([]byte(codec)); err != nil {
			return nil, sarama.ConfigurationError(err.Error())
		}
	}
	producer, err := sarama.NewAsyncProducer(brokers, config)
	if err != nil {
		return nil, err
	}
	go func() {
		for stored := range producer.Successes() {
			protocol.Respond(stored.Metadata.(uint64), protocol.Response{"partition": stored.Partition, "offset": stored.Offset})
		}
	}()
	go func() {
		for failed := range producer.Errors() {
			// The library also reports errors of its own control messages.
			if id, isOurs := failed.Msg.Metadata.(uint64); isOurs {
				protocol.Respond(id, protocol.Result(failed.Err, "unknown"))
			}
		}
	}()
	return producer, nil
}

func message(request *protocol.Request) *sarama.ProducerMessage {
	message := &sarama.ProducerMessage{
		Topic: request.Topic, Partition: request.Partition, Timestamp: request.Time(), Metadata: request.ID,
		Key: sarama.ByteEncoder(request.Key), Value: sarama.ByteEncoder(request.Value),
	}
	for _, header := range request.Headers {
		message.Headers = append(message.Headers, sarama.RecordHeader{Key: []byte(header.Key), Value: header.Value})
	}
	return message
}
