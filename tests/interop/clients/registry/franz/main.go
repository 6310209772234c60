// franz-go's registry client as a judge: it registers, looks up, evolves, is refused, and deletes.
// With a command, it turns orders in JSON into values of records in hex, or back.
// franz URL [encode|decode SUBJECT]
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	first  = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}`
	second = `{"type":"record","name":"Order","fields":[{"name":"item","type":"string"},{"name":"note","type":"string","default":""}]}`
	bad    = `{"type":"record","name":"Order","fields":[{"name":"item","type":"int"}]}`
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client, err := sr.NewClient(sr.URLs(os.Args[1]))
	check(err)
	switch {
	case len(os.Args) == 2:
		judge(ctx, client)
	case os.Args[2] == "encode":
		encode(ctx, client, os.Args[3])
	default:
		decode(ctx, client)
	}
}

func judge(ctx context.Context, client *sr.Client) {
	const subject = "franz/häuser-value"
	one, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: first})
	check(err)
	two, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: second})
	check(err)
	expect(one.Version == 1 && two.Version == 2 && one.ID != two.ID, "versions and ids", one, two)
	again, err := client.CreateSchema(ctx, subject, sr.Schema{Schema: first})
	check(err)
	expect(again.ID == one.ID && again.Version == 1, "a known schema", again)
	_, err = client.CreateSchema(ctx, subject, sr.Schema{Schema: bad})
	var refused *sr.ResponseError
	expect(errors.As(err, &refused) && refused.ErrorCode == 40901, "a refusal", err)
	found, err := client.LookupSchema(ctx, subject, sr.Schema{Schema: second})
	check(err)
	expect(found.Version == 2 && found.ID == two.ID, "a lookup", found)
	text, err := client.SchemaTextByID(ctx, one.ID)
	check(err)
	expect(text == first, "a text", text)
	types, err := client.SupportedTypes(ctx)
	check(err)
	expect(len(types) == 3, "types", types)
	for _, result := range client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone}, subject) {
		check(result.Err)
	}
	_, err = client.CreateSchema(ctx, subject, sr.Schema{Schema: bad})
	check(err)
	gone, err := client.DeleteSubject(ctx, subject, sr.SoftDelete)
	check(err)
	expect(slices.Equal(gone, []int{1, 2, 3}), "deleted versions", gone)
	_, err = client.DeleteSubject(ctx, subject, sr.HardDelete)
	check(err)
	subjects, err := client.Subjects(sr.WithParams(ctx, sr.ShowDeleted))
	check(err)
	expect(!slices.Contains(subjects, subject), "subjects", subjects)
	fmt.Println("franz-go agrees")
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func expect(holds bool, what string, got ...any) {
	if !holds {
		fmt.Fprintln(os.Stderr, append([]any{"wrong:", what}, got...)...)
		os.Exit(1)
	}
}
