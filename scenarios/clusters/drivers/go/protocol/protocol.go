// Package protocol is the driver's side of docs/reference/driver-protocol.md.
package protocol

import (
	"encoding/json"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"
)

// PollTime is how long a poll waits for records.
const PollTime = 100 * time.Millisecond

// Bytes travel as a string with one character for each byte.
type Bytes []byte

func (b Bytes) MarshalJSON() ([]byte, error) {
	if b == nil {
		return []byte("null"), nil
	}
	text := make([]rune, len(b))
	for i, one := range b {
		text[i] = rune(one)
	}
	return json.Marshal(string(text))
}

func (b *Bytes) UnmarshalText(text []byte) error {
	*b = Bytes{}
	for _, one := range string(text) {
		*b = append(*b, byte(one))
	}
	return nil
}

// Place is a partition, with an offset where one is meant.
type Place struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

// Record is a polled record.
type Record struct {
	Place
	Timestamp int64    `json:"timestamp"`
	Key       Bytes    `json:"key"`
	Value     Bytes    `json:"value"`
	Headers   []Header `json:"headers"`
}

// Header is a header of a record.
type Header struct {
	Key   string `json:"key"`
	Value Bytes  `json:"value"`
}

// Request has the fields of every operation.
type Request struct {
	ID                 uint64
	Op, Topic          string
	Producer, Consumer Settings
	Assign, Offsets    []Place
	Subscribe          []string
	Partition          int32
	Timestamp          *int64
	Key, Value         Bytes
	Headers            []Header
}

// Time is the timestamp of a send, or zero if the library chooses it.
func (r *Request) Time() time.Time {
	if r.Timestamp == nil {
		return time.Time{}
	}
	return time.UnixMilli(*r.Timestamp)
}

// Opened is the response to `open`. It names the settings that nobody has taken.
func (r *Request) Opened() Response {
	ignored := []string{}
	for _, settings := range []Settings{r.Producer, r.Consumer} {
		for name := range settings {
			ignored = append(ignored, name)
		}
	}
	return Response{"ignored": ignored, "translated": Translated}
}

// Translated says for a setting in which other form the library has it.
var Translated = map[string]string{}

// Settings are by Kafka's names. Reading one removes it.
type Settings map[string]any

func take[T any](s Settings, name string) T {
	value, _ := s[name].(T)
	delete(s, name)
	return value
}

func (s Settings) Text(name string) string { return take[string](s, name) }
func (s Settings) Flag(name string) bool   { return take[bool](s, name) }
func (s Settings) Number(name string) int  { return int(take[float64](s, name)) }
func (s Settings) Millis(name string) time.Duration {
	return time.Duration(s.Number(name)) * time.Millisecond
}

// Has says whether a setting is given and not yet taken.
func (s Settings) Has(name string) bool { return s[name] != nil }

// SetNumber takes a setting into a field, if it is given.
func SetNumber[T int | int32](s Settings, name string, field *T) {
	if s.Has(name) {
		*field = T(s.Number(name))
	}
}

// SetMillis does the same for a duration.
func (s Settings) SetMillis(name string, field *time.Duration) {
	if s.Has(name) {
		*field = s.Millis(name)
	}
}

// Backoff takes the settings of the time between retries. It is nil if neither is given.
func (s Settings) Backoff() func(retries int) time.Duration {
	if !s.Has("retry.backoff.ms") && !s.Has("retry.backoff.max.ms") {
		return nil
	}
	least, most := 100*time.Millisecond, time.Second
	s.SetMillis("retry.backoff.ms", &least)
	most = max(most, least)
	s.SetMillis("retry.backoff.max.ms", &most)
	return func(retries int) time.Duration { return min(least<<min(max(retries-1, 0), 16), most) }
}

// Response is a success unless it has an outcome.
type Response map[string]any

// Result is a success if there is no error, and otherwise has this outcome.
func Result(err error, outcome string) Response {
	if err == nil {
		return Response{}
	}
	return Response{"outcome": outcome, "error": err.Error()}
}

var output sync.Mutex

func write(message map[string]any) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(message); err != nil {
		panic(err)
	}
}

// Respond may be called from any goroutine.
func Respond(id uint64, response Response) {
	response["id"] = id
	if response["outcome"] == nil {
		response["outcome"] = "ok"
	}
	write(response)
}

// Rebalanced reports a rebalance callback.
func Rebalanced(event string, topics map[string][]int32) {
	places := []Place{}
	for topic, partitions := range topics {
		for _, partition := range partitions {
			places = append(places, Place{Topic: topic, Partition: partition})
		}
	}
	write(map[string]any{"event": event, "partitions": places})
}

// Serve performs requests until the input ends. An operation that responds by itself returns nil.
func Serve(library, supports string, perform func(*Request) Response) {
	info, _ := debug.ReadBuildInfo()
	for _, module := range info.Deps {
		if strings.HasSuffix(module.Path, "/"+library) {
			library += " " + strings.TrimPrefix(module.Version, "v")
		}
	}
	write(map[string]any{"protocol": 1, "library": library, "supports": strings.Fields(supports)})
	for input := json.NewDecoder(os.Stdin); input.More(); {
		request := new(Request)
		if err := input.Decode(request); err != nil {
			panic(err)
		}
		if response := perform(request); response != nil {
			Respond(request.ID, response)
		}
	}
}
