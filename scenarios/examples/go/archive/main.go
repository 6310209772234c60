// Appends each order to a file once, and announces it in a topic.
// The variable BUG names a planted bug of scenarios/bench/services/bugs.toml.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	batchSize = 20
	// The number of records that fit into the memory limit.
	memoryLimit = 400
)

var (
	bug        = os.Getenv("BUG")
	background = context.Background()
	stored     []string
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func open(name string) *os.File {
	file, err := os.OpenFile(filepath.Join(os.TempDir(), name), os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	check(err)
	return file
}

// lines also removes a line that a power loss has torn.
func lines(file *os.File) []string {
	data, err := io.ReadAll(file)
	check(err)
	whole, _, _ := strings.Cut(string(data), "\x00")
	if whole = whole[:strings.LastIndex(whole, "\n")+1]; len(whole) < len(data) {
		check(file.Truncate(int64(len(whole))))
	}
	return strings.Fields(whole)
}

func store(orders []string) {
	files := []*os.File{open("orders")}
	check(syscall.Flock(int(files[0].Fd()), syscall.LOCK_EX))
	if bug == "separate-index" {
		files = append(files, open("index"))
	}
	if stored == nil || bug != "stale-after-rebalance" {
		stored = lines(files[len(files)-1])
	}
	if bug == "short-window" {
		stored = stored[max(0, len(stored)-12):]
	}
	text := ""
	for _, order := range orders {
		if !slices.Contains(stored, order) {
			stored, text = append(stored, order), text+order+"\n"
		}
	}
	for _, file := range files {
		defer file.Close()
		_, err := file.WriteString(text)
		check(err)
		if bug != "no-sync" {
			check(file.Sync())
		}
	}
}

func announce(running context.Context, client *kgo.Client, outputs []*kgo.Record) {
	switch {
	case bug == "full-queue":
		for _, output := range outputs {
			client.TryProduce(background, output, func(_ *kgo.Record, err error) {
				if !errors.Is(err, kgo.ErrMaxBuffered) {
					check(err)
				}
			})
		}
		check(client.Flush(background))
	case bug == "exit-without-flush":
		if err := client.ProduceSync(running, outputs...).FirstErr(); running.Err() == nil {
			check(err)
		}
	case bug == "parallel-workers":
		var workers sync.WaitGroup
		for part := range slices.Chunk(outputs, batchSize/2) {
			workers.Add(1)
			go func() {
				defer workers.Done()
				for _, output := range part {
					check(client.ProduceSync(background, output).FirstErr())
				}
			}()
		}
		workers.Wait()
	default:
		check(client.ProduceSync(background, outputs...).FirstErr())
	}
}

func process(running context.Context, client *kgo.Client, records []*kgo.Record) {
	var orders []string
	var outputs []*kgo.Record
	for _, record := range records {
		var order struct{ ID string }
		if err := json.Unmarshal(record.Value, &order); err == nil {
			orders = append(orders, order.ID)
			outputs = append(outputs, &kgo.Record{Topic: "archived", Key: record.Key, Value: record.Value})
		} else if bug == "malformed" && record.Value != nil {
			log.Fatal(err)
		}
	}
	store(orders)
	announce(running, client, outputs)
}

func main() {
	running, stop := signal.NotifyContext(background, syscall.SIGTERM)
	defer stop()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("archive"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.MaxBufferedRecords(64), kgo.FetchMaxWait(time.Second),
	)
	check(err)
	defer client.CloseAllowingRebalance()
	limit, size := 5*batchSize, batchSize
	switch bug {
	case "unbounded-poll":
		limit = 0
	case "full-queue":
		size = limit
	}
	for running.Err() == nil {
		polled := client.PollRecords(running, limit).Records()
		if len(polled) > memoryLimit {
			log.Fatal("out of memory")
		}
		for done := range slices.Chunk(polled, size) {
			process(running, client, done)
			if bug == "commit-ahead" {
				done = polled
			}
			if err := client.CommitRecords(background, done...); err != nil {
				log.Print("commit failed: ", err)
			}
		}
		client.AllowRebalance()
	}
}
