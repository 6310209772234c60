package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"
)

const orderSchema = `{"type":"record","name":"Order","namespace":"shop","doc":"Written by franz-go",
	"fields":[{"name":"item","type":"string"},{"name":"count","type":"int"}]}`

type order struct {
	Item  string `json:"item"`
	Count int64  `json:"count"`
}

// encode registers the schema, and prints each order of the input as a record's value, in hex.
func encode(ctx context.Context, client *sr.Client, subject string) {
	registered, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: orderSchema})
	check(err)
	var serde sr.Serde
	serde.Register(registered.ID, order{}, sr.EncodeFn(toAvro))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var one order
		check(json.Unmarshal(lines.Bytes(), &one))
		fmt.Printf("%x\n", serde.MustEncode(one))
	}
}

// decode prints the order of each value. The registry must have an order's schema under the value's id.
func decode(ctx context.Context, client *sr.Client) {
	type field struct{ Name, Type string }
	var serde sr.Serde
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		value, err := hex.DecodeString(lines.Text())
		check(err)
		id, _, err := serde.DecodeID(value)
		check(err)
		schema, err := client.SchemaByID(ctx, id)
		check(err)
		var record struct{ Fields []field }
		check(json.Unmarshal([]byte(schema.Schema), &record))
		expect(slices.Equal(record.Fields, []field{{"item", "string"}, {"count", "int"}}), "the writer's schema", schema)
		serde.Register(id, order{}, sr.DecodeFn(fromAvro))
		var one order
		check(serde.Decode(value, &one))
		check(json.NewEncoder(os.Stdout).Encode(one))
	}
}

// sr leaves Avro to the application. Avro's numbers and lengths are Go's signed varints.
func toAvro(value any) ([]byte, error) {
	one := value.(order)
	item := append(binary.AppendVarint(nil, int64(len(one.Item))), one.Item...)
	return binary.AppendVarint(item, one.Count), nil
}

func fromAvro(bytes []byte, value any) error {
	length, start := binary.Varint(bytes)
	end := start + int(length)
	count, size := binary.Varint(bytes[end:])
	expect(size > 0 && end+size == len(bytes), "the length of a value", bytes)
	*value.(*order) = order{string(bytes[start:end]), count}
	return nil
}
