package connect_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/iceberg"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/iceberg/laketest"
)

// Settings of the sink.
const (
	tablesSetting   = "iceberg.tables"
	dynamicSetting  = "iceberg.tables.dynamic-enabled"
	routeSetting    = "iceberg.tables.route-field"
	intervalSetting = "iceberg.control.commit.interval-ms"
	ledgerSetting   = "iceberg.control.positions-name"
	upserting       = "iceberg.tables.upsert-mode-enabled=true"
)

// A lakeSite is a cluster with the topic "in", a worker that by itself would flush once an hour, and a lake.
// Its methods concern one connector and one table.
type lakeSite struct {
	laketest.Lake
	cluster   *cluster
	worker    *node
	connector string
}

func emptyLakeSite(t *testing.T, options ...embedded.Option) lakeSite {
	s := lakeSite{Lake: laketest.New(t), cluster: newCluster(t, append(options, embedded.Topic("in", 1))...), connector: "c"}
	s.worker = s.cluster.startWorker([]connect.Plugin{iceberg.Sink}, map[string]string{
		"offset.flush.interval.ms":          "3600000",
		"task.shutdown.graceful.timeout.ms": "60000",
		"key.converter":                     "StringConverter",
		"value.converter":                   "JsonConverter",
		"value.converter.schemas.enable":    "false",
	})
	return s
}

// newLakeSite returns one whose connector c has written the record a.
func newLakeSite(t *testing.T, settings ...string) lakeSite {
	s := emptyLakeSite(t)
	s.send("a")
	s.configure(settings...)
	s.awaitOffset(1)
	return s
}

func (s lakeSite) named(connector string) lakeSite {
	s.connector = connector
	return s
}

func (s lakeSite) table(name string) lakeSite {
	s.Lake = s.At(name)
	return s
}

// produce uses a new client, which knows of no earlier topic with that name.
func (s lakeSite) produce(key string, value []byte) {
	s.Helper()
	client := s.cluster.NewClient()
	defer client.Close()
	s.Must(client.ProduceSync(s.Context(), &kgo.Record{Topic: "in", Key: []byte(key), Value: value}).FirstErr())
}

func (s lakeSite) send(texts ...string) {
	for _, text := range texts {
		s.produce(text, fmt.Appendf(nil, `{"v":%q}`, text))
	}
}

func (s lakeSite) call(method, path string, body any) {
	s.Helper()
	s.worker.succeeds(method, "/connectors/"+s.connector+path, body)
}

func (s lakeSite) configure(settings ...string) {
	s.Helper()
	base := []string{"connector.class=IcebergSink", laketest.Snappy, intervalSetting + "=50", "errors.restart.delay.max.ms=200"}
	s.call("PUT", "/config", s.Config(append(base, settings...)...))
}

// whilePaused has something happen without a task.
func (s lakeSite) whilePaused(do func()) {
	s.Helper()
	s.worker.pause(s.connector)
	do()
	s.call("PUT", "/resume", nil)
}

func (s lakeSite) awaitFailure(part string) (trace string) {
	s.Helper()
	return s.worker.awaitFailure(s.connector, part)
}

func (s lakeSite) awaitNotice(part string) {
	s.Helper()
	s.worker.awaitNotice(s.connector, part)
}

func (s lakeSite) awaitOffset(offset int) {
	s.Helper()
	s.worker.awaitBody("/connectors/"+s.connector+"/offsets", fmt.Sprintf(`"kafka_offset":%d}`, offset))
}

func (s lakeSite) await(want ...string) {
	s.Helper()
	await(s.T, fmt.Sprint("the rows ", want), func() (bool, any) {
		got := s.Rows("v")
		return slices.Equal(got, want), got
	})
}

// follow does what the commands in the line of an error do that starts with some words.
func (s lakeSite) follow(trace, words string) {
	s.Helper()
	match := regexp.MustCompile(`\n` + words + `.* offsets c (?:--reset|--set in:0=(\d+)) && `).FindStringSubmatch(trace)
	if match == nil {
		s.Fatalf("there is no advice %q in: %s", words, trace)
	}
	s.call("PUT", "/stop", nil)
	if match[1] == "" {
		s.call("DELETE", "/offsets", nil)
	} else {
		type object = map[string]any
		offset := object{"partition": object{"kafka_topic": "in", "kafka_partition": 0}, "offset": object{"kafka_offset": match[1]}}
		s.call("PATCH", "/offsets", object{"offsets": []object{offset}})
	}
	s.call("PUT", "/resume", nil)
}

// keyFrom returns the key of the first record at or after an offset.
func (s lakeSite) keyFrom(offset int64) string {
	client := s.cluster.NewClient(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"in": {0: kgo.NewOffset().At(offset)}}))
	defer client.Close()
	fetches := client.PollRecords(s.Context(), 1)
	s.Must(fetches.Err())
	return string(fetches.Records()[0].Key)
}
