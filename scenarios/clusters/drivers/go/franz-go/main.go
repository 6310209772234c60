// Drives franz-go.
package main

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"driver/protocol"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const supports = "assign auto-commit commit-outcome cooperative idempotence ordering pipeline seek shared-pipeline static subscribe transactions"

// Older versions have no name for this error.
const transactionAbortable int16 = 120

type driver struct {
	client *kgo.Client
	// A pipeline has one client, which this wraps.
	session    *kgo.GroupTransactSession
	pollLimit  int
	autoCommit bool
	polled     []*kgo.Record
	sendFailed atomic.Bool
}

var background = context.Background()

func main() {
	protocol.Serve("franz-go", supports, new(driver).perform)
}

func (d *driver) perform(request *protocol.Request) protocol.Response {
	switch request.Op {
	case "open":
		return d.open(request)
	case "send":
		d.send(request)
		return nil
	case "begin_transaction":
		d.sendFailed.Store(false)
		if d.session != nil {
			return result(d.session.Begin())
		}
		return result(d.client.BeginTransaction())
	case "commit_transaction":
		return d.commitTransaction()
	case "abort_transaction":
		if d.session != nil {
			if _, err := d.session.End(background, kgo.TryAbort); err != nil {
				return result(err)
			}
			return protocol.Response{"rewound": true}
		}
		if err := d.client.AbortBufferedRecords(background); err != nil {
			return result(err)
		}
		return result(d.client.EndTransaction(background, kgo.TryAbort))
	case "poll":
		return d.poll()
	case "seek":
		to := request.Offsets[0]
		d.client.SetOffsets(map[string]map[int32]kgo.EpochOffset{to.Topic: {to.Partition: {Epoch: -1, Offset: to.Offset}}})
		return result(nil)
	case "commit":
		return result(d.client.CommitRecords(background, d.polled...))
	default:
		if d.autoCommit {
			// A failure only means that the next owner repeats records.
			_ = d.client.CommitUncommittedOffsets(background)
		}
		d.client.CloseAllowingRebalance()
		return result(nil)
	}
}

func result(err error) protocol.Response {
	response := protocol.Result(err, "unknown")
	var known *kerr.Error
	if errors.As(err, &known) {
		response["code"] = known.Code
	}
	return response
}

func (d *driver) open(request *protocol.Request) protocol.Response {
	if d.client != nil {
		d.client.CloseAllowingRebalance()
	}
	options := []kgo.Opt{kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil))}
	isTransactional := request.Producer["transactional.id"] != nil
	if request.Consumer != nil {
		options = append(options, d.consumerOptions(request)...)
	}
	if request.Producer != nil {
		options = append(options, producerOptions(request.Producer)...)
	}
	var err error
	if request.Producer == nil || request.Consumer == nil {
		d.client, err = kgo.NewClient(options...)
	} else if d.session, err = kgo.NewGroupTransactSession(options...); err == nil {
		d.client = d.session.Client()
	}
	if err != nil {
		return protocol.Result(err, "unsupported")
	}
	if isTransactional {
		if _, _, err := d.client.ProducerID(background); err != nil {
			return result(err)
		}
	}
	return request.Opened()
}

// millis is the option for a duration, if that setting is given.
func millis[O kgo.Opt](given protocol.Settings, name string, option func(time.Duration) O) []kgo.Opt {
	if !given.Has(name) {
		return nil
	}
	return []kgo.Opt{option(given.Millis(name))}
}

// number is the same for a count or a size.
func number[N int | int32, O kgo.Opt](given protocol.Settings, name string, option func(N) O) []kgo.Opt {
	if !given.Has(name) {
		return nil
	}
	return []kgo.Opt{option(N(given.Number(name)))}
}

func commonOptions(given protocol.Settings) []kgo.Opt {
	options := slices.Concat(
		[]kgo.Opt{kgo.SeedBrokers(strings.Split(given.Text("bootstrap.servers"), ",")...), kgo.ClientID(given.Text("client.id"))},
		millis(given, "request.timeout.ms", kgo.RequestTimeoutOverhead),
		millis(given, "connections.max.idle.ms", kgo.ConnIdleTimeout),
		millis(given, "socket.connection.setup.timeout.ms", kgo.DialTimeout),
	)
	if backoff := given.Backoff(); backoff != nil {
		options = append(options, kgo.RetryBackoffFn(backoff))
	}
	if age := given.Millis("metadata.max.age.ms"); age > 0 {
		// The default of the minimum must not exceed the maximum.
		options = append(options, kgo.MetadataMaxAge(age), kgo.MetadataMinAge(min(age, 5*time.Second)))
	}
	return options
}

func producerOptions(given protocol.Settings) []kgo.Opt {
	acks := map[int]kgo.Acks{-1: kgo.AllISRAcks(), 0: kgo.NoAck(), 1: kgo.LeaderAck()}
	codecs := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}
	options := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(acks[given.Number("acks")])}
	if half := given.Millis("request.timeout.ms") / 2; half > 0 {
		// The library waits for the sum of the two.
		options = append(options, kgo.ProduceRequestTimeout(half), kgo.RequestTimeoutOverhead(half))
		protocol.Translated["request.timeout.ms"] = "ProduceRequestTimeout and RequestTimeoutOverhead in producers, half each"
	}
	if codec := given.Text("compression.type"); codec != "" {
		options = append(options, kgo.ProducerBatchCompression(codecs[codec]))
	}
	if given.Has("max.request.size") {
		protocol.Translated["max.request.size"] = "ProducerBatchMaxBytes"
	}
	options = slices.Concat(options, commonOptions(given),
		number(given, "max.request.size", kgo.ProducerBatchMaxBytes),
		millis(given, "linger.ms", kgo.ProducerLinger),
		number(given, "retries", kgo.RecordRetries),
		millis(given, "delivery.timeout.ms", kgo.RecordDeliveryTimeout),
		number(given, "buffer.memory", kgo.MaxBufferedBytes),
		millis(given, "transaction.timeout.ms", kgo.TransactionTimeout),
	)
	const inFlight = "max.in.flight.requests.per.connection"
	if !given.Flag("enable.idempotence") {
		options = append(options, kgo.DisableIdempotentWrite())
		options = append(options, number(given, inFlight, kgo.MaxProduceRequestsInflightPerBroker)...)
	} else if given[inFlight] == 5.0 {
		// With idempotence that limit is fixed.
		delete(given, inFlight)
	}
	if id := given.Text("transactional.id"); id != "" {
		options = append(options, kgo.TransactionalID(id))
	}
	return options
}

func (d *driver) consumerOptions(request *protocol.Request) []kgo.Opt {
	given := request.Consumer
	d.pollLimit, d.autoCommit = given.Number("max.poll.records"), given.Flag("enable.auto.commit")
	start := kgo.NewOffset().AtStart()
	if given.Text("auto.offset.reset") == "latest" {
		start = start.AtEnd()
	}
	options := slices.Concat(commonOptions(given),
		[]kgo.Opt{kgo.ConsumeResetOffset(start), kgo.Rack(given.Text("client.rack"))},
		millis(given, "fetch.max.wait.ms", kgo.FetchMaxWait),
		number(given, "fetch.min.bytes", kgo.FetchMinBytes),
		number(given, "fetch.max.bytes", kgo.FetchMaxBytes),
		number(given, "max.partition.fetch.bytes", kgo.FetchMaxPartitionBytes),
	)
	if given.Text("isolation.level") == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if request.Assign != nil {
		partitions := map[int32]kgo.Offset{}
		for _, one := range request.Assign {
			partitions[one.Partition] = start
		}
		return append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{request.Assign[0].Topic: partitions}))
	}
	report := func(event string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) { protocol.Rebalanced(event, topics) }
	}
	balancers := map[string]kgo.GroupBalancer{
		"range": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(), "sticky": kgo.StickyBalancer(),
		"cooperative-sticky": kgo.CooperativeStickyBalancer(),
	}
	options = append(options,
		kgo.ConsumerGroup(given.Text("group.id")),
		kgo.ConsumeTopics(request.Subscribe...),
		kgo.RequireStableFetchOffsets(),
		kgo.OnPartitionsAssigned(report("assigned")),
		kgo.OnPartitionsLost(report("lost")),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, topics map[string][]int32) {
			// A callback replaces the library's own, which commits.
			if d.autoCommit {
				_ = client.CommitUncommittedOffsets(ctx)
			}
			protocol.Rebalanced("revoked", topics)
		}),
	)
	if name := given.Text("partition.assignment.strategy"); name != "" {
		options = append(options, kgo.Balancers(balancers[name]))
	}
	if given.Has("max.poll.interval.ms") {
		protocol.Translated["max.poll.interval.ms"] = "RebalanceTimeout"
	}
	options = slices.Concat(options,
		millis(given, "session.timeout.ms", kgo.SessionTimeout),
		millis(given, "heartbeat.interval.ms", kgo.HeartbeatInterval),
		millis(given, "max.poll.interval.ms", kgo.RebalanceTimeout),
		millis(given, "auto.commit.interval.ms", kgo.AutoCommitInterval),
	)
	if id := given.Text("group.instance.id"); id != "" {
		options = append(options, kgo.InstanceID(id))
	}
	switch {
	case request.Producer != nil:
		// The session aborts a transaction that a rebalance interrupts.
		return options
	case d.autoCommit:
		return append(options, kgo.BlockRebalanceOnPoll())
	default:
		return append(options, kgo.BlockRebalanceOnPoll(), kgo.DisableAutoCommit())
	}
}

func (d *driver) send(request *protocol.Request) {
	record := &kgo.Record{
		Topic: request.Topic, Partition: request.Partition, Key: request.Key, Value: request.Value, Timestamp: request.Time(),
	}
	for _, header := range request.Headers {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: header.Key, Value: header.Value})
	}
	d.client.Produce(background, record, func(stored *kgo.Record, err error) {
		if err != nil {
			d.sendFailed.Store(true)
			protocol.Respond(request.ID, result(err))
			return
		}
		protocol.Respond(request.ID, protocol.Response{"partition": stored.Partition, "offset": stored.Offset})
	})
}

func (d *driver) commitTransaction() protocol.Response {
	// The library leaves it to the application to abort after a failed send.
	if err := d.client.Flush(background); err != nil || d.sendFailed.Load() {
		return protocol.Result(errors.New("a send has failed"), "fail")
	}
	if d.session != nil {
		committed, err := d.session.End(background, kgo.TryCommit)
		if err == nil && !committed {
			return protocol.Result(errors.New("the session has aborted"), "fail")
		}
		return result(err)
	}
	err := d.client.EndTransaction(background, kgo.TryCommit)
	if errors.Is(err, kerr.OperationNotAttempted) || result(err)["code"] == transactionAbortable {
		return protocol.Result(err, "fail")
	}
	return result(err)
}

func (d *driver) poll() protocol.Response {
	d.client.AllowRebalance()
	ctx, cancel := context.WithTimeout(background, protocol.PollTime)
	defer cancel()
	poll := d.client.PollRecords
	if d.session != nil {
		poll = d.session.PollRecords
	}
	fetches := poll(ctx, d.pollLimit)
	if d.polled = fetches.Records(); len(d.polled) == 0 && ctx.Err() == nil {
		return result(fetches.Err())
	}
	records := []protocol.Record{}
	for _, one := range d.polled {
		place := protocol.Place{Topic: one.Topic, Partition: one.Partition, Offset: one.Offset}
		headers := []protocol.Header{}
		for _, header := range one.Headers {
			headers = append(headers, protocol.Header{Key: header.Key, Value: header.Value})
		}
		records = append(records, protocol.Record{
			Place: place, Timestamp: one.Timestamp.UnixMilli(), Key: one.Key, Value: one.Value, Headers: headers,
		})
	}
	return protocol.Response{"records": records}
}
