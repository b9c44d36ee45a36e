package services

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// A recordsFixture is an API on an HTTP server, in front of a cluster.
type recordsFixture struct {
	*testing.T
	api     *api.API
	cluster *testcluster.Cluster
	server  *httpserver.Server
	client  *kgo.Client
}

func newRecordsFixture(t *testing.T, cluster *testcluster.Cluster, cfg api.Config, caller *api.Caller) *recordsFixture {
	f := &recordsFixture{T: t, api: api.New(cfg), cluster: cluster}
	if caller == nil {
		caller = &api.Caller{Kafka: cluster.ClientOptions(""), Transport: http.DefaultTransport}
	}
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	f.cluster.Must(err)
	f.server, err = httpserver.Start(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.api.ServeHTTP(w, r.WithContext(api.WithCaller(r.Context(), caller)))
	}), httpserver.Config{Logger: slog.New(slog.DiscardHandler)})
	f.cluster.Must(err)
	f.client = cluster.NewClient(kgo.RecordPartitioner(records.Partitioner()), kgo.ProducerBatchMaxBytes(60<<20))
	t.Cleanup(func() {
		f.cluster.Must(f.server.Stop(context.Background()))
		f.api.Close()
	})
	return f
}

// send makes a POST as curl -d does, or a GET if there is no body.
func (f *recordsFixture) send(path, body string, headers ...string) *http.Response {
	f.Helper()
	method := http.MethodGet
	if body != "" {
		method, headers = http.MethodPost, append(headers, "Content-Type", "application/x-www-form-urlencoded")
	}
	req, err := http.NewRequestWithContext(f.Context(), method, f.server.URL()+api.Prefix+"/topics/"+path, strings.NewReader(body))
	f.cluster.Must(err)
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := (&http.Client{Timeout: time.Minute}).Do(req)
	f.cluster.Must(err)
	f.Cleanup(func() { resp.Body.Close() })
	return resp
}

func (f *recordsFixture) expect(status int, path, body, contains string) string {
	f.Helper()
	resp := f.send(path, body)
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != status || !strings.Contains(string(text), contains) {
		f.Fatalf("%s %.200s: %d %.600s, %v; want %d with %q", path, body, resp.StatusCode, text, err, status, contains)
	}
	return string(text)
}

func (f *recordsFixture) page(path string) (page api.RecordPage) {
	f.Helper()
	f.cluster.Must(json.Unmarshal([]byte(f.expect(http.StatusOK, path, "", "")), &page))
	return page
}

func valueTexts(all []api.Record) (texts []string) {
	for _, r := range all {
		texts = append(texts, r.Value.Text)
	}
	return texts
}

func TestRecordsWriteAndRead(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1), embedded.Topic("keyed", 7)), api.Config{}, nil)
		f.expect(200, "t/records", "", `"records":[]`)
		f.expect(200, "t/records", `{"key":"k","value":{"id": 12345678901234567890123},"headers":[{"name":"h","value":null}],"timestamp_ms":1000}`, `"offset":0`)
		f.expect(200, "t/records", "\ufeff"+`{"records":[{"value":"žluť"},{"value_base64":"/wA="}]}`+"\r\n"+`[{"key":"k","value":null}]`, `"offset":3`)

		page := f.page("t/records?value_bytes_max=40")
		want := []*api.Payload{nil, {Format: "binary", Base64: "/wA=", Size: 2}, {Format: "text", Text: "žluť", Size: 6}, {Format: "json", Text: `{"id": 12345678901234567890123}`, Size: 31}}
		for i, r := range page.Records {
			if !reflect.DeepEqual(r.Value, want[i]) {
				t.Errorf("record %d has the value %+v, want %+v", i, r.Value, want[i])
			}
		}
		if len(page.Records) != 4 || page.Cursor != nil || page.Records[3].TimestampMs != 1000 {
			t.Fatalf("%+v", page)
		}
		f.expect(200, "t/partitions/0/records/1?value_bytes_max=5&raw=true", "", `"text":"žlu","base64":"xb5sdcU=","size":6,"truncated":true`)
		f.expect(200, "t/partitions/0/records/2/value", "", "\xff\x00")
		f.expect(204, "t/partitions/0/records/2/key", "", "")
		f.expect(200, "t/records?from=1970-01-02&limit=1", "", `"offset":1`)
		f.expect(200, "t/records?from=-1", "", `"records":[{"partition":0,"offset":3`)
		f.expect(200, "t/records?from=oldest&filter=value.id!=nil", "", `"filter_errors":2,"first_filter_error":"offset 1 of partition 0: the value is not JSON`)

		// An export can be sent back.
		f.expect(200, "t/records", f.expect(200, "t/export?from=oldest", "", `"value_base64":"/wA="`), `"offset":7`)
		if got := f.page("t/records?limit=4"); !reflect.DeepEqual(got.Records[3].Value, want[3]) || got.Cursor == nil {
			t.Errorf("%+v", got)
		}

		byClient := &kgo.Record{Topic: "keyed", Key: []byte("alice"), Partition: records.NoPartition}
		f.cluster.Must(f.client.ProduceSync(t.Context(), byClient).FirstErr())
		f.expect(200, "keyed/records", `{"key":"alice","value":1}`, fmt.Sprintf(`{"partition":%d,"offset":1,`, byClient.Partition))
	})
}

func TestRecordsBadRequests(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("t", 1), embedded.Topic("compact", 2, "cleanup.policy=compact"))
		f := newRecordsFixture(t, cluster, api.Config{}, nil)
		for _, c := range []struct {
			status           int
			path, body, text string
		}{
			{404, "none/records", `{"value":1}`, "does not exist"},
			{404, "none/records", "", "does not exist"},
			{404, "none/tail", "", "does not exist"},
			{404, "none/export", "", "does not exist"},
			{404, "t/partitions/0/records/0", "", "no record at offset 0"},
			{404, "t/partitions/1/records/0/value", "", "no partition 1"},
			{422, "a%0d%0ab/export", "", "a topic name"},
			{422, "t/records?partition=1", "", "no partition 1"},
			{422, "t/records?from=yesterday", "", "newest, oldest"},
			{422, "t/records?cursor=AAAA", "", "cursor is not valid"},
			{422, "t/tail?filter=value%3D1", "", "compare with =="},
			{400, "t/records", `value=1`, "not JSON"},
			{422, "t/records", `{"records":[]}`, "no record"},
			{422, "t/records", `{"records":null}`, "not an array"},
			{422, "t/records", `[{"value":1},{}]`, "record 2: it has no value"},
			{422, "t/records", `[{"value":1},{"id":1}]`, `record 2: unknown field \"id\"`},
			{422, "t/records", `[{"value":1},{"value":1,"partition":1}]`, "record 2: topic"},
			{422, "t/records", `{"value":1,"partition":"0"}`, `field \"partition\" must be an integer`},
			{422, "t/records", `{"value":1,"timestamp_ms":9223372036854775807}`, "out of range"},
			{422, "t/records", `{"value":1,"value_schema":{}}`, "no schema registry"},
			{413, "t/records", strings.Repeat(`{"value":1}`, 10_001), "more than 10000"},
			{413, "t/records", `{"headers":[` + strings.Repeat("{},", 100_000) + `0],"HEADERS":[]}`, "more than 100000 headers"},
			{422, "t/records?dry_run=true", `{"value":1}`, "unknown query parameter in query.dry_run"},
			{422, "t/records?filter=key+matches+'" + strings.Repeat("a%7B1000%7D", 11) + "'", "", "shorten them"},
			{413, "t/records", `{"value":"` + strings.Repeat("x", 2<<20) + `"}`, "max.message.bytes"},
			{422, "compact/records", `[{"key":"k","value":1,"partition":0},{"value":1,"partition":0}]`, "INVALID_RECORD"},
			{207, "compact/records", `[{"key":"k","value":1,"partition":0},{"value":1,"partition":1}]`, `{"partition":0,"offset":0,"error":""},{"partition":1,"offset":null,`},
		} {
			f.expect(c.status, c.path, c.body, c.text)
		}
		f.expect(200, "t/records", "", `"records":[]`)
		newRecordsFixture(t, cluster, api.Config{ReadOnly: true}, nil).expect(403, "t/records", `{"value":1}`, "read-only")

		f.takeExportSlots("t")
		f.expect(429, "t/export", "", "limit")
	})
}

// A stalledWriter is the response to a client that reads nothing until its test ends.
type stalledWriter struct {
	http.ResponseWriter
	stalled context.CancelFunc
	ended   <-chan struct{}
}

func (w stalledWriter) Write(p []byte) (int, error) {
	w.stalled()
	<-w.ended
	return len(p), nil
}

// takeExportSlots starts as many exports as may run, each from another address.
func (f *recordsFixture) takeExportSlots(topic string) {
	const exportsMax = 4
	var exports sync.WaitGroup
	f.Cleanup(exports.Wait)
	ctx := api.WithCaller(f.Context(), &api.Caller{Kafka: f.cluster.ClientOptions("")})
	for i := range exportsMax {
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, api.Prefix+"/topics/"+topic+"/export?format=csv", nil)
		r.RemoteAddr = fmt.Sprintf("192.0.2.%d:1", i+1)
		writing, stalled := context.WithCancel(ctx)
		exports.Go(func() { f.api.ServeHTTP(stalledWriter{httptest.NewRecorder(), stalled, ctx.Done()}, r) })
		<-writing.Done()
	}
}

func TestRecordsLarge(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1, "max.message.bytes=62914560")), api.Config{}, nil)
		large := bytes.Repeat([]byte("0123456789"), 5_000_000)
		f.cluster.Must(f.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: large}).FirstErr())
		var all []api.Record
		for page := (api.RecordPage{Cursor: new("")}); page.Cursor != nil; all = append(all, page.Records...) {
			page = f.page("t/records?cursor=" + *page.Cursor)
		}
		if v := all[0].Value; len(v.Text) != 64<<10 || !v.Truncated || v.Size != len(large) {
			t.Errorf("%d of %d bytes, truncated %v", len(v.Text), v.Size, v.Truncated)
		}
		if got := f.expect(200, "t/partitions/0/records/0/value", "", ""); got != string(large) {
			t.Errorf("downloaded %d other bytes", len(got))
		}
	})
}

func TestRecordsLeaderDown(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Nodes(3)), api.Config{}, nil)
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{1}}, {Partition: 1, Replicas: []int32{2}}}}}
		_, err := create.RequestWith(t.Context(), f.client)
		f.cluster.Must(err)
		for partition := range int32(2) {
			f.cluster.Must(f.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte("v")}).FirstErr())
		}
		f.cluster.Must(f.cluster.Stop(2))
		// The controller may have to move, and the third broker may not know the topic yet.
		wait.Until(t, "a page of records", func() bool { return f.send("t/records", "").StatusCode == 200 })
		page := f.page("t/records")
		if len(page.Records) != 1 || page.Cursor == nil || len(page.Warnings) != 1 || !strings.Contains(page.Warnings[0], "partition 1 ") ||
			!strings.Contains(page.Warnings[0], "broker 2") {
			t.Fatalf("%+v", page)
		}
		f.expect(503, "t/records?cursor="+*page.Cursor, "", "broker 2")
		f.expect(503, "t/records?partition=1", "", "broker 2")
		f.expect(503, "t/export", "", "broker 2")
		f.expect(503, "t/records", `{"value":1,"partition":1}`, "broker 2")
	})
}

// An eventStream reads server-sent events.
type eventStream struct {
	f     *recordsFixture
	lines *bufio.Reader
	id    string
}

func (f *recordsFixture) tail(path string, headers ...string) *eventStream {
	f.Helper()
	resp := f.send(path, "", headers...)
	if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "text/event-stream" {
		f.Fatalf("%s: %s, %v", path, resp.Status, resp.Header)
	}
	return &eventStream{f: f, lines: bufio.NewReader(resp.Body)}
}

// next returns "" for the name at the end of the stream.
func (s *eventStream) next() (name, data string) {
	for {
		line, err := s.lines.ReadString('\n')
		if errors.Is(err, io.EOF) {
			return "", ""
		}
		s.f.cluster.Must(err)
		switch field, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ": "); field {
		case "id":
			s.id = value
		case "event":
			name = value
		case "data":
			return name, value
		}
	}
}

func (s *eventStream) records() (event api.TailEvent) {
	s.f.Helper()
	name, data := s.next()
	if name != "records" {
		s.f.Fatalf("event %q: %s", name, data)
	}
	s.f.cluster.Must(json.Unmarshal([]byte(data), &event))
	return event
}

func TestRecordsTail(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("t", 2))
		f := newRecordsFixture(t, cluster, api.Config{}, nil)
		f.expect(200, "t/records", `{"value":"old"}`, "")
		live := f.tail(`t/tail?filter=value!="noise"`)
		if first := live.records(); len(first.Records) != 0 {
			t.Fatalf("%+v", first)
		}
		before := live.id
		f.expect(200, "t/records", `[{"value":"noise","partition":1},{"value":"new","partition":1}]`, "") // one batch, so one event
		if got := valueTexts(live.records().Records); !slices.Equal(got, []string{"new"}) {
			t.Errorf("the tail has %q", got)
		}
		resumed := f.tail("t/tail?from=oldest", "Last-Event-ID", before)
		if got := valueTexts(resumed.records().Records); !slices.Equal(got, []string{"noise", "new"}) {
			t.Errorf("the resumed tail has %q", got)
		}

		// A stream that Stop had to cut would end with an error.
		f.cluster.Must(f.server.Stop(t.Context()))
		if name, data := live.next(); name != "" {
			t.Errorf("after Stop a tail has the event %s: %s", name, data)
		}
	})
}

// A tail sends four events a second, and skips to the end after five seconds behind it.
func TestRecordsTailSkipsAheadAndEndsWithItsLifetime(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		const total = 30
		cluster := testcluster.Start(t, embedded.Topic("t", 1))
		f := newRecordsFixture(t, cluster, api.Config{TailLifetime: 15 * time.Second}, &api.Caller{Name: "alice", Kafka: cluster.ClientOptions("")})
		f.expect(200, "t/records", strings.Repeat(`{"value":1}`, total), "")
		behind := f.tail("t/tail?from=oldest&limit=1")
		for left, skipped := int64(total-1), false; !skipped; left-- {
			event := behind.records()
			skipped = event.Skipped > 0
			if len(event.Records) != 1 || left == 0 || skipped && event.Skipped != left {
				t.Fatalf("a tail that is %d records behind has %+v", left, event)
			}
		}
		if name, data := behind.next(); name != "" {
			t.Errorf("after its lifetime a tail has the event %s: %s", name, data)
		}
	})
}

func TestRecordsRights(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.Topic("t", 1), embedded.Topic("other", 1), embedded.User("alice", "secret"), embedded.Allow("alice", "topic:t", "write"))
		f := newRecordsFixture(t, cluster, api.Config{}, &api.Caller{Name: "alice", Kafka: cluster.ClientOptions("alice")})
		live := f.tail("t/tail")
		live.records()
		f.expect(200, "t/records", `{"value":"hidden"}`, "")
		if name, data := live.next(); name != "error" || !strings.Contains(data, `"error_code":403`) {
			t.Errorf("event %s: %s", name, data)
		}
		for _, path := range []string{"t/records", "t/export", "t/tail?from=0", "t/partitions/0/records/0", "t/partitions/0/records/0/value", "other/records"} {
			f.expect(403, path, "", "not authorized")
		}
		f.expect(403, "other/records", `{"value":1}`, "not authorized")
	})
}

func TestRecordsExportCSV(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1)), api.Config{}, nil)
		f.expect(200, "t/records", `[{"key":"=1+1","value":"a,\"b\"","timestamp_ms":0,"headers":[{"name":"h","value":"x"}]},{"value_base64":"+/8=","timestamp_ms":1}]`, "")
		want := "\ufeffpartition,offset,timestamp,key,value,headers,key_format,value_format\r\n" +
			`0,0,1970-01-01T00:00:00.000Z,"'=1+1","a,""b""","[{""name"":""h"",""value"":""x""}]",text,text` + "\r\n" +
			`0,1,1970-01-01T00:00:00.001Z,,"'+/8=",,null,base64` + "\r\n"
		f.expect(200, "t/export?format=csv&from=oldest", "", want)
		if got := f.send("t/export?format=csv", "").Header.Get("Content-Disposition"); got != "attachment; filename=t.csv" {
			t.Errorf("Content-Disposition: %s", got)
		}
	})
}

// The client does not read until the broker is gone, and the export is larger than what a scan and the
// sockets hold.
func TestRecordsExportThatFails(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1)), api.Config{}, nil)
		for range 60 {
			f.cluster.Must(f.client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("x"), 900_000)}).FirstErr())
		}
		resp := f.send("t/export?from=oldest", "")
		f.cluster.Must(f.cluster.Stop(1))
		text, err := io.ReadAll(resp.Body)
		if resp.StatusCode != 200 || !errors.Is(err, io.ErrUnexpectedEOF) || !bytes.Contains(text, []byte("}\nEXPORT INCOMPLETE: ")) {
			t.Errorf("%s, %d bytes, %v", resp.Status, len(text), err)
		}
	})
}

func TestRecordsWithSchemas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.SchemaRegistry(), embedded.Topic("t", 1), embedded.Topic("strict", 1, "schema.value.validation=id"))
		f := newRecordsFixture(t, cluster, api.Config{RegistryURLs: []string{cluster.SchemaRegistryURL()}}, nil)
		registry := schemaClient(cluster.SchemaRegistryURL())
		for _, s := range []sr.SubjectSchema{
			{Subject: "t-value", Schema: sr.Schema{Schema: `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}`}},
			{Subject: "t-key", Schema: sr.Schema{Schema: `"string"`}},
			{Subject: "proto", Schema: sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message A {} message B { int32 id = 1; }`}},
			{Subject: "json", Schema: sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object"}`}},
			{Subject: "padded", Schema: sr.Schema{Schema: `{"type":"record","name":"P","fields":[{"name":"a","type":"string","default":"` + strings.Repeat("x", 100_000) + `"}]}`}},
		} {
			_, err := registry.RegisterSchema(t.Context(), s.Subject, s.Schema, -1, -1)
			f.cluster.Must(err)
		}
		f.expect(422, "t/records", `[{"value":1},{"value":{"id":"x"},"value_schema":{}}]`, "record 2: the value does not fit schema id 1")
		f.expect(413, "t/records", strings.Repeat(`{"value":{},"value_schema":{"subject":"padded"}}`, 400), "more than 32 MiB")
		f.expect(422, "t/records", `{"value":1,"value_schema":{"subject":"none"}}`, "not found")
		f.expect(422, "t/records", `{"value":1,"value_schema":{"subject":".."}}`, "")
		f.expect(200, "t/records", `{"key":"7","key_schema":{},"value":{"id":9007199254740993},"value_schema":{}}
		{"value":"{\"id\":2}","value_schema":{"subject":"proto","version":1,"message":"B"}}
		{"value":{"id":3},"value_schema":{"id":4}} {"value_base64":"AAAAAGMB"}`, `"offset":3`)

		page := f.page("t/records?from=oldest")
		var got []string
		for _, r := range page.Records {
			got = append(got, fmt.Sprintf("%s %d %s", r.Value.Format, *r.Value.SchemaID, r.Value.Text))
		}
		if want := []string{`avro 1 {"id":9007199254740993}`, `protobuf 3 {"id":2}`, `json_schema 4 {"id":3}`, "binary 99 "}; !slices.Equal(got, want) ||
			page.Records[0].Key.Text != `"7"` || !strings.Contains(page.Records[3].Value.Error, "schema id 99") {
			t.Errorf("got %q, want %q", got, want)
		}
		if page = f.page("t/records?filter=value.id==2"); len(page.Records) != 1 || !strings.Contains(page.FirstFilterError, "schema id 99") {
			t.Errorf("%+v", page)
		}
		f.expect(200, "t/export", "", `"value_schema_id":1,"value_decoded":{"id":9007199254740993}}`)
		f.expect(200, "t/export?format=csv", "", `"{""id"":2}",,null,protobuf`)

		// The broker's own reason names the record, and keeps the one before it from being written.
		reason := f.expect(422, "strict/records", `[{"value":null},{"value":"plain"}]`, "INVALID_RECORD")
		if !strings.Contains(reason, "record 2: ") || !strings.Contains(reason, "schema") {
			t.Errorf("the reason is %s", reason)
		}
		f.expect(200, "strict/records", "", `"records":[]`)
	})
}
