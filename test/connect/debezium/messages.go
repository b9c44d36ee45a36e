package debezium

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/wait"
)

// A Message is a record. In a recording, a schema that equals the topic's previous one is "same".
type Message struct {
	Topic   string            `json:"topic"`
	Key     any               `json:"key"`
	Value   any               `json:"value"`
	Headers map[string]string `json:"headers"`
}

// Field returns a field of the value's payload, or nil.
func (m Message) Field(name string) any {
	value, _ := m.Value.(map[string]any)
	payload, _ := value["payload"].(map[string]any)
	return payload[name]
}

func decode(t *testing.T, b []byte, into any) {
	t.Helper()
	decoder := json.NewDecoder(bytes.NewReader(b))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil && b != nil {
		t.Fatalf("%.200s: %v", b, err)
	}
}

// Consume reads the committed records of the topics that match a pattern, until complete is true.
// It sorts them by topic.
func Consume(t *testing.T, broker *embedded.Cluster, topics string, complete func([]Message) bool) (all []Message) {
	client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addrs()...), kgo.ConsumeRegex(), kgo.ConsumeTopics(topics), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.MetadataMinAge(100*time.Millisecond), kgo.MetadataMaxAge(200*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	wait.Until(t, "all records", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		for _, r := range client.PollFetches(ctx).Records() {
			m := Message{Topic: r.Topic, Headers: map[string]string{}}
			decode(t, r.Key, &m.Key)
			decode(t, r.Value, &m.Value)
			for _, h := range r.Headers {
				m.Headers[h.Key] = string(h.Value)
			}
			all = append(all, m)
		}
		return complete(all)
	})
	slices.SortStableFunc(all, func(a, b Message) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}

func abbreviateSchemas(messages []Message) {
	last := map[string]any{}
	for _, m := range messages {
		for side, data := range map[string]any{"key": m.Key, "value": m.Value} {
			if data, ok := data.(map[string]any); ok && reflect.DeepEqual(data["schema"], last[side+m.Topic]) {
				data["schema"] = "same"
			} else if ok {
				last[side+m.Topic] = data["schema"]
			}
		}
	}
}

// encode returns the text of a recording, without the database's name, which depends on the order of the tests.
func encode(t *testing.T, messages []Message, database string) []byte {
	abbreviateSchemas(messages)
	var out bytes.Buffer
	for _, m := range messages {
		check(t, json.NewEncoder(&out).Encode(m))
	}
	return regexp.MustCompile(`\b`+database+`\b`).ReplaceAll(out.Bytes(), []byte("db"))
}

func parse(t *testing.T, recording []byte) (all []Message) {
	last := map[string]any{}
	for line := range bytes.Lines(recording) {
		var m Message
		decode(t, line, &m)
		for side, data := range map[string]any{"key": m.Key, "value": m.Value} {
			if data, ok := data.(map[string]any); ok && data["schema"] == "same" {
				data["schema"] = last[side+m.Topic]
			} else if ok {
				last[side+m.Topic] = data["schema"]
			}
		}
		all = append(all, m)
	}
	return all
}
