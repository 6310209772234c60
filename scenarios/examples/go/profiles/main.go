// Imports profiles with franz-go and a schema registry, and checks that none is missing.
//
// Mistake: every decoding error counts as a bad record to skip, even if only the registry was unavailable.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"time"

	"examples/env"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
)

const profiles = 10

var (
	header         sr.ConfluentHeader
	errUnavailable = errors.New("the registry is unavailable")
)

type decoder struct {
	registry *sr.Client
	isJSON   map[int]bool
}

func (d decoder) name(ctx context.Context, value []byte) (string, error) {
	id, payload, err := header.DecodeID(value)
	if err != nil {
		return "", err
	}
	if _, known := d.isJSON[id]; !known {
		schema, err := d.registry.SchemaByID(ctx, id)
		var response *sr.ResponseError
		if errors.As(err, &response) && response.StatusCode < 500 {
			return "", err
		} else if err != nil {
			return "", fmt.Errorf("%w: %w", errUnavailable, err)
		}
		d.isJSON[id] = schema.Type == sr.TypeJSON
	}
	if !d.isJSON[id] {
		return "", fmt.Errorf("schema %d is not a JSON schema", id)
	}
	var profile struct{ Name string }
	err = json.Unmarshal(payload, &profile)
	return profile.Name, err
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func publish(ctx context.Context, client *kgo.Client, registry *sr.Client) {
	schema := sr.Schema{Type: sr.TypeJSON, Schema: `{"type": "object", "properties": {"name": {"type": "string"}}}`}
	registered, err := registry.CreateSchema(ctx, "profiles-value", schema)
	for err != nil {
		log.Printf("trying again after: %v", err)
		time.Sleep(200 * time.Millisecond)
		registered, err = registry.CreateSchema(ctx, "profiles-value", schema)
	}
	var records []*kgo.Record
	for n := range profiles {
		prefix, err := header.AppendEncode(nil, registered.ID, nil)
		must(err)
		records = append(records, &kgo.Record{Topic: "profiles", Value: fmt.Appendf(prefix, `{"name": "user-%d"}`, n)})
	}
	must(client.ProduceSync(ctx, records...).FirstErr())
}

func main() {
	ctx := context.Background()
	registry, err := sr.NewClient(sr.URLs(env.Required("SCHEMA_REGISTRY_URL")))
	must(err)
	client, err := kgo.NewClient(kgo.SeedBrokers(env.Brokers...), kgo.ConsumeTopics("profiles"))
	must(err)
	publish(ctx, client, registry)

	decode, imported := decoder{registry, map[int]bool{}}, map[string]bool{}
	for read := 0; read < profiles; {
		for _, record := range client.PollFetches(ctx).Records() {
			read++
			name, err := decode.name(ctx, record.Value)
			for env.Fixed && errors.Is(err, errUnavailable) {
				time.Sleep(200 * time.Millisecond)
				name, err = decode.name(ctx, record.Value)
			}
			if err != nil {
				log.Printf("skipping the bad record at offset %d: %v", record.Offset, err)
				continue
			}
			imported[name] = true
		}
	}
	if len(imported) != profiles {
		log.Fatalf("only %d of %d profiles were imported", len(imported), profiles)
	}
}
