package connect_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/datagen"
	"github.com/moldau/moldau/connect/file"
	"github.com/moldau/moldau/connect/mirror"
	"github.com/moldau/moldau/connect/mysql"
	"github.com/moldau/moldau/connect/postgres"
	"github.com/moldau/moldau/connect/s3"
	"github.com/moldau/moldau/connect/search"
	"github.com/moldau/moldau/connect/sqlsink"
	"github.com/moldau/moldau/connect/sqlsource"
	"github.com/moldau/moldau/connect/web"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/converters/confluent"
)

const (
	// marker is the text that has to arrive.
	marker    = "kingfisher"
	plainJSON = `{"id":1,"name":"` + marker + `"}`

	jsonClass = "org.apache.kafka.connect.json.JsonConverter"
	avroClass = "io.confluent.connect.avro.AvroConverter"
)

// A rig is a cluster, a registry and a worker, for one config.
type rig struct {
	*cluster
	worker *node
	// places has what replaces each <NAME> in a config.
	places map[string]string
}

// newRig uses JsonConverter, as Kafka's sample worker does, unless the lines of settings name another.
func newRig(t *testing.T, settings ...string) *rig {
	r := &rig{cluster: newCluster(t, embedded.SchemaRegistry())}
	r.places = map[string]string{"BROKER": r.Addrs()[0], "REGISTRY": r.SchemaRegistryURL(), "DIR": t.TempDir()}
	plugins := []connect.Plugin{
		datagen.Quickstart, file.Sink, file.Source, hdfsWithoutServer(), mirror.Source, postgres.Outbox, postgres.Source, postgres.Unwrap,
		mysql.MariaDBSource, mysql.Source, s3.Sink, s3.Source, search.Sink, sqlsink.Sink, sqlsource.Source, web.Sink,
	}
	r.worker = r.startWorker(plugins, r.parse(`
		session.timeout.ms=60000
		key.converter=JsonConverter
		value.converter=JsonConverter
	`+strings.Join(settings, "\n")))
	return r
}

var place = regexp.MustCompile(`<[A-Z0-9_]+>`)

// parse reads lines of NAME=VALUE.
func (r *rig) parse(text string) map[string]string {
	config := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			config[name] = place.ReplaceAllStringFunc(value, func(p string) string {
				replacement, known := r.places[strings.Trim(p, "<>")]
				if !known {
					r.t.Fatalf("nothing replaces %s", p)
				}
				return replacement
			})
		}
	}
	return config
}

// accepts creates a connector. It must be warned of the unknown entries, and of nothing else.
func (r *rig) accepts(config string, unknown ...string) {
	r.t.Helper()
	parsed := r.parse(config)
	class := parsed["connector.class"]
	status, response := r.worker.try("PUT", "/connectors/"+class[strings.LastIndex(class, ".")+1:]+"/config", parsed)
	var info struct{ Warnings []string }
	if status != http.StatusCreated || json.Unmarshal([]byte(response), &info) != nil {
		r.t.Fatalf("got %d %s", status, response)
	}
	warned := map[string]bool{}
	for _, warning := range info.Warnings {
		names := slices.DeleteFunc(strings.Fields(strings.NewReplacer(",", " ", ":", " ").Replace(warning)), func(word string) bool { _, set := parsed[word]; return !set })
		for _, name := range names {
			warned[name] = true
		}
		if len(names) == 0 {
			r.t.Errorf("warning: %s", warning)
		}
	}
	if got := slices.Sorted(maps.Keys(warned)); !slices.Equal(got, slices.Sorted(slices.Values(unknown))) {
		r.t.Errorf("the warnings are %q, but only %q are unknown", info.Warnings, unknown)
	}
}

func (r *rig) refuses(config, cause string) {
	r.t.Helper()
	status, response := r.worker.try("PUT", "/connectors/refused/config", r.parse(config))
	if status != http.StatusBadRequest || !strings.Contains(response, cause) {
		r.t.Errorf("got %d %s, want %s", status, response, cause)
	}
}

// await ends the test if a task fails first.
func (r *rig) await(what string, done func() bool) {
	r.t.Helper()
	await(r.t, what, func() (bool, any) {
		if done() {
			return true, nil
		}
		_, statuses := r.worker.try("GET", "/connectors?expand=status", nil)
		if strings.Contains(statuses, `"FAILED"`) {
			r.t.Fatalf("waiting for %s: %s", what, statuses)
		}
		return false, statuses
	})
}

// produce writes a record count times to the first partition.
func (r *rig) produce(topic string, count int, key, value []byte) {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Key: key, Value: value}
	}
	r.As("", kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner())).Produce(records...)
}

// awaitRecord returns the first record of a topic whose value has the text.
func (r *rig) awaitRecord(topic, text string) (found *kgo.Record) {
	r.t.Helper()
	c := r.NewClient(kgo.ConsumeRegex(), kgo.ConsumeTopics("^"+regexp.QuoteMeta(topic)+"$"), kgo.MetadataMaxAge(200*time.Millisecond))
	r.await(fmt.Sprintf("%q in %s", text, topic), func() bool {
		ctx, cancel := context.WithTimeout(r.t.Context(), 100*time.Millisecond)
		defer cancel()
		records := c.PollFetches(ctx).Records()
		if i := slices.IndexFunc(records, func(record *kgo.Record) bool { return bytes.Contains(record.Value, []byte(text)) }); i >= 0 {
			found = records[i]
		}
		return found != nil
	})
	return found
}

func (r *rig) converter(class string, part connect.Part) connect.Converter {
	all := append(converters.Plugins(), confluent.Plugins()...)
	plugin := all[slices.IndexFunc(all, func(p connect.Plugin) bool { return p.Class == class })]
	cfg, err := plugin.Settings.Parse(r.parse("schema.registry.url=<REGISTRY>"))
	r.Must(err)
	c, err := plugin.NewConverter(cfg, part)
	r.Must(err)
	return c
}

// row returns a key with the field id, or a value that has the marker in a second field, as a converter writes it.
func (r *rig) row(class, topic string, part connect.Part) []byte {
	schema := &connect.Schema{Type: connect.TypeStruct, Name: string(part), Fields: []connect.Field{{Name: "id", Schema: &connect.Schema{Type: connect.TypeInt32}}}}
	row := &connect.Struct{Schema: schema, Values: []any{int32(1)}}
	if part == connect.PartValue {
		schema.Fields = append(schema.Fields, connect.Field{Name: "name", Schema: &connect.Schema{Type: connect.TypeString}})
		row.Values = append(row.Values, marker)
	}
	b, err := r.converter(class, part).Encode(r.t.Context(), topic, connect.Data{Schema: schema, Value: row})
	r.Must(err)
	return b
}

// produceRows writes a row count times, with its schemas.
func (r *rig) produceRows(class, topic string, count int) {
	r.produce(topic, count, r.row(class, topic, connect.PartKey), r.row(class, topic, connect.PartValue))
}
