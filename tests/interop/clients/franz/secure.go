package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// secure writes a record and reads it back, with the TLS and SASL settings in the environment.
func secure(ctx context.Context) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if file := os.Getenv("TRIBUNAL_TLS_CA"); file != "" {
		ca, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		own, err := tls.LoadX509KeyPair(os.Getenv("TRIBUNAL_TLS_CERT"), os.Getenv("TRIBUNAL_TLS_KEY"))
		if err != nil {
			return err
		}
		config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
		config.RootCAs.AppendCertsFromPEM(ca)
		options = append(options, kgo.DialTLSConfig(config))
	}
	user, password := os.Getenv("TRIBUNAL_SASL_USERNAME"), os.Getenv("TRIBUNAL_SASL_PASSWORD")
	switch os.Getenv("TRIBUNAL_SASL_MECHANISM") {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := client.Ping(ctx); err != nil {
		return err
	}
	sent := &kgo.Record{Topic: *topic, Value: bytes.Repeat([]byte("franz"), 150_000)}
	if err := client.ProduceSync(ctx, sent).FirstErr(); err != nil {
		return err
	}
	client.AddConsumePartitions(map[string]map[int32]kgo.Offset{*topic: {sent.Partition: kgo.NewOffset().At(sent.Offset)}})
	fetched := client.PollRecords(ctx, 1)
	if records := fetched.Records(); len(records) == 0 || !bytes.Equal(records[0].Value, sent.Value) {
		return errors.Join(errors.New("the record did not come back"), fetched.Err())
	}
	return nil
}
