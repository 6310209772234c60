// A franz-go service with PostgreSQL. It books each payment once, announces the bookings through an outbox, and
// stores a receipt for each announcement.
package main

import (
	"context"
	"encoding/json"
	"log"
	"os"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// retry runs work in a transaction until that commits.
func retry(db *pgxpool.Pool, work func(pgx.Tx) error) {
	for err := pgx.BeginFunc(ctx, db, work); err != nil; err = pgx.BeginFunc(ctx, db, work) {
		log.Print(err)
		time.Sleep(500 * time.Millisecond)
	}
}

// store runs a statement for the id of each record.
func store(db *pgxpool.Pool, brokers kgo.Opt, topic string, statement string) {
	client := must(kgo.NewClient(brokers, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic)))
	for {
		for _, record := range client.PollRecords(ctx, 20).Records() {
			var value struct{ ID string }
			if json.Unmarshal(record.Value, &value) != nil {
				continue
			}
			retry(db, func(tx pgx.Tx) error {
				_, err := tx.Exec(ctx, statement, value.ID)
				return err
			})
		}
	}
}

func announce(db *pgxpool.Pool, brokers kgo.Opt) {
	client := must(kgo.NewClient(brokers, kgo.DefaultProduceTopic("booked")))
	for range time.Tick(500 * time.Millisecond) {
		retry(db, func(tx pgx.Tx) error {
			rows, _ := tx.Query(ctx, "UPDATE bookings SET is_sent = true WHERE NOT is_sent RETURNING id")
			ids, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				return err
			}
			var records []*kgo.Record
			for _, id := range ids {
				records = append(records, kgo.SliceRecord(must(json.Marshal(map[string]string{"id": id}))))
			}
			return client.ProduceSync(ctx, records...).FirstErr()
		})
	}
}

func main() {
	db := must(pgxpool.New(ctx, os.Getenv("DATABASE_URL")))
	brokers := kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...)
	switch os.Args[1] {
	case "book":
		store(db, brokers, "payments", "INSERT INTO bookings (id) VALUES ($1) ON CONFLICT DO NOTHING")
	case "announce":
		announce(db, brokers)
	case "confirm":
		store(db, brokers, "booked", "INSERT INTO receipts VALUES ($1) ON CONFLICT DO NOTHING")
	}
}
