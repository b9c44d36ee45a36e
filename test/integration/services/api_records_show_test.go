package services

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/console/api"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
)

// stored returns the key, value and headers at an offset of t-0, as exported.
func (f *recordsFixture) stored(offset int) string {
	f.Helper()
	line := f.expect(200, fmt.Sprintf("t/export?partition=0&from=%d&limit=1&key_format=binary&value_format=binary", offset), "", fmt.Sprintf(`"offset":%d,`, offset))
	return line[strings.Index(line, `"key"`):]
}

func (f *recordsFixture) copy(offset int, body string) (copied int) {
	f.Helper()
	var result api.ProduceResult
	f.cluster.Must(json.Unmarshal([]byte(f.expect(200, fmt.Sprintf("t/partitions/0/records/%d/copy", offset), body, `"partition":0`)), &result))
	return int(*result.Records[0].Offset)
}

func TestCopyHasTheSameBytes(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 5)), api.Config{}, nil)
		headers := []kgo.RecordHeader{{Key: "h"}, {Key: "h", Value: []byte{}}, {Key: "\xff", Value: []byte{0, 255}}, {Key: strings.Repeat("n", 2000)}}
		originals := []*kgo.Record{
			{Key: []byte{}, Headers: headers},
			{Value: []byte{}},
			{Key: []byte("\x00\x00\x00\x00\x07\xff"), Value: []byte(strings.Repeat("\xfe", 100_000)), Headers: slices.Repeat(headers[:3], 500)},
		}
		producer := f.cluster.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, r := range originals {
			r.Topic = "t"
			f.cluster.Must(producer.ProduceSync(t.Context(), r).FirstErr())
		}
		for i := range originals {
			if got, want := f.stored(f.copy(i, "{}")), f.stored(i); got != want {
				t.Errorf("the copy is %.300s, want %.300s", got, want)
			}
		}
		if got, want := f.stored(f.copy(0, `{"value":"new"}`)), strings.Replace(f.stored(0), `"value":null`, `"value":"new"`, 1); got != want {
			t.Errorf("with a new value: %.300s, want %.300s", got, want)
		}
		if got := f.stored(f.copy(0, `{"key":null,"headers":[],"partition":0}`)); got != `"key":null,"value":null}`+"\n" {
			t.Errorf("without key and headers: %s", got)
		}
		f.expect(422, "t/partitions/0/records/0/copy", `{"value":"1","keep_value_schema":true}`, "has no schema")
		f.expect(404, "t/partitions/0/records/99/copy", "{}", "no record")

		// A name that is not UTF-8 or is cut says so, and an export of it can be written back.
		shown := f.page("t/records?from=oldest&limit=1").Records[0].Headers
		if shown[2].NameBase64 != "/w==" || !shown[3].NameTruncated {
			t.Errorf("%.100v", shown)
		}
		f.expect(200, "t/records", f.expect(200, "t/export?from=oldest&limit=1", "", ""), `"offset":8`)
		if got, want := f.stored(8), f.stored(0); got != want || !strings.Contains(got, `"name_base64":"/w=="`) {
			t.Errorf("written back: %.300s", got)
		}
	})
}

func TestEditedCopyKeepsItsSchema(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		cluster := testcluster.Start(t, embedded.SchemaRegistry(), embedded.Topic("t", 1))
		f := newRecordsFixture(t, cluster, api.Config{RegistryURLs: []string{cluster.SchemaRegistryURL()}}, nil)
		registry := schemaClient(cluster.SchemaRegistryURL())
		const avro = `{"type":"record","name":"R","fields":[{"name":"id","type":"long"}%s]}`
		for _, s := range []sr.SubjectSchema{
			{Subject: "t-value", Schema: sr.Schema{Schema: fmt.Sprintf(avro, "")}},
			{Subject: "t-value", Schema: sr.Schema{Schema: fmt.Sprintf(avro, `,{"name":"tier","type":"string","default":"free"}`)}},
			{Subject: "proto", Schema: sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message A { int32 id = 2; } message B { int32 id = 1; }`}},
		} {
			_, err := registry.RegisterSchema(t.Context(), s.Subject, s.Schema, -1, -1)
			f.cluster.Must(err)
		}
		for i, schema := range []string{`{"version":1}`, `{"subject":"proto","message":"B"}`} {
			f.expect(200, "t/records", fmt.Sprintf(`[{"value":{"id":1},"value_schema":%s},{"value":{"id":2},"value_schema":%[1]s}]`, schema), "")
			if got, want := f.stored(f.copy(3*i, `{"value":"{\"id\": 2}","keep_value_schema":true}`)), f.stored(3*i+1); got != want {
				t.Errorf("%s: %s, want %s", schema, got, want)
			}
		}
		if got := valueTexts(f.page("t/records?filter=%22:2%7D%22").Records); len(got) != 4 {
			t.Errorf("a search in decoded values finds %q", got)
		}
	})
}

func TestTransactionsAreMarked(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1)), api.Config{}, nil)
		producer := f.cluster.NewClient(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		f.expect(200, "t/records", `{"value":""}`, "")
		want := []string{"", "aborted", "committed", "pending"}
		for _, outcome := range want[1:] {
			f.cluster.Must(producer.BeginTransaction())
			f.cluster.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte(outcome)}).FirstErr())
			if outcome != "pending" {
				f.cluster.Must(producer.EndTransaction(t.Context(), outcome == "committed"))
			}
		}
		check := func(where string, all []api.Record, want []string) {
			t.Helper()
			var marks []string
			for _, r := range all {
				marks = append(marks, string(r.Transaction))
			}
			if !slices.Equal(marks, want) || !slices.Equal(valueTexts(all), want) {
				t.Errorf("%s: %q are marked %q, want %q", where, valueTexts(all), marks, want)
			}
		}
		check("forwards", f.page("t/records?from=oldest").Records, want)
		backwards := f.page("t/records").Records
		slices.Reverse(backwards)
		check("backwards", backwards, want)
		check("committed", f.page("t/records?from=oldest&isolation=committed").Records, []string{"", "committed"})
		f.expect(200, "t/partitions/0/records/1", "", `"transaction":"aborted"`)

		var event api.TailEvent
		for lines := bufio.NewScanner(f.send("t/tail?from=oldest", "").Body); event.Records == nil && lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				f.cluster.Must(json.Unmarshal([]byte(data), &event))
			}
		}
		check("tail", event.Records, want)

		export := f.expect(200, "t/export?from=oldest", "", `"value":"aborted","transaction":"aborted"`)
		f.expect(422, "t/records", export, "record 2: its transaction was aborted")
		f.expect(200, "t/export?format=csv&isolation=uncommitted", "", `"aborted",,null,text,aborted`+"\r\n")
		if csv := f.expect(200, "t/export?format=csv", "", `"committed",,null,text`+"\r\n"); strings.Contains(csv, "aborted") {
			t.Errorf("without a column for it, an aborted record is in\n%s", csv)
		}

		f.expect(409, "t/partitions/0/records/1/copy", "{}", "transaction is aborted")
		f.expect(409, "t/partitions/0/records/5/copy", "{}", "transaction is pending")
		f.copy(3, "{}")
		if got := f.stored(f.copy(1, `{"allow_aborted":true}`)); !strings.Contains(got, `"value":"aborted"}`) {
			t.Errorf("the allowed copy is %s", got)
		}
	})
}

func TestFieldsGivenTwice(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1)), api.Config{}, nil)
		for _, body := range []string{
			`{"value":"a","value":"b"}`, `{"value":"a","V\u0061lue":"b"}`, `{"records":[{"value":"a"}],"records":[{"value":"b"}]}`,
			`{"value":"a","headers":[{"name":"h"},{"name":"h","value":"a","value":"b"}]}`, `{"value":"a","value_schema":{"id":1,"id":2}}`,
		} {
			f.expect(422, "t/records", body, "is given twice")
		}
		f.expect(200, "t/records", `{"value":{"a":1,"a":2},"headers":[{"name":"h"},{"name":"h"}]}`, `"offset":0`)
		f.expect(422, "t/partitions/0/records/0/copy", `{"key":"a","key":"b"}`, "is given twice")
	})
}

func TestFindingRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newRecordsFixture(t, testcluster.Start(t, embedded.Topic("t", 1), embedded.Topic("late", 1), embedded.Topic("skewed", 1, "message.timestamp.after.max.ms=9223372036854775807")), api.Config{}, nil)
		f.expect(200, "t/records", `[{"key_base64":"f/////////8=","value":"Green Tea","timestamp_ms":1000},
		{"key_base64":"QAQAAAAAAAA=","value":"b","headers":[{"name":"h","value":"tea"}],"timestamp_ms":2000},
		{"key":"tea","value":"c","timestamp_ms":3000}, {"value":"d","timestamp_ms":4000}]`, "")
		f.expect(200, "skewed/records", `[{"value":"future","timestamp_ms":9000000000000},{"value":"a","timestamp_ms":1000},{"value":"b","timestamp_ms":2000}]`, "")
		f.expect(200, "late/records", `[{"value":"a","timestamp_ms":1000},{"value":"fast clock","timestamp_ms":5000},{"value":"b","timestamp_ms":1500}]`, "")
		for query, want := range map[string]string{
			"t/records?filter=tea":                               "c b Green Tea",
			"t/records?from=@2000&until=@4000":                   "b c",
			"t/records?until=1970-01-01T01:00:03%2B01:00":        "b Green Tea",
			"t/records?until=1":                                  "Green Tea",
			"t/records?from=oldest&until=-3":                     "Green Tea",
			"t/records?key_format=int64&filter=775807":           "Green Tea",
			"t/records?key_format=float64&filter=key==%222.5%22": "b",
			"skewed/records?until=@2000":                         "a",
			"t/records?from=oldest&until=@2500":                  "Green Tea b",
			"late/records?from=oldest&until=@2000":               "a b",
		} {
			if got := strings.Join(valueTexts(f.page(query).Records), " "); got != want {
				t.Errorf("%s: %q, want %q", query, got, want)
			}
		}
		f.expect(200, "t/records?filter=coffee", "", `"search":"coffee"`)
		f.expect(422, "t/records?filter=value.n>", "", "filter: ")
		f.expect(422, "t/tail?until=1", "", "until")
		f.expect(200, "t/records?from=1798305096000", "", "far past the end, which is 4")
		f.expect(200, "t/records?until=1798305096000", "", "far past the end, which is 4")
		f.expect(422, "t/export?from=1798305096000", "", "far past the end, which is 4")

		page := f.page("t/records?from=oldest&key_format=int64&value_format=binary")
		if want := (&api.Payload{Format: "int64", Text: "9223372036854775807", Size: 8}); !reflect.DeepEqual(page.Records[0].Key, want) ||
			page.Records[0].Value.Format != "binary" || !strings.Contains(page.Records[2].Key.Error, "3 bytes instead of 8") {
			t.Errorf("%+v, %+v, %+v", page.Records[0].Key, page.Records[0].Value, page.Records[2].Key)
		}
		f.expect(200, "t/partitions/0/records/0?key_format=text", "", "is not UTF-8")
		f.expect(200, "t/export?key_format=int64", "", `"key_decoded":9223372036854775807`)

		// An export says how many records its filter has failed on.
		f.expect(422, "t/export?filter=value.n>1&strict=true", "", "not JSON")
		export := f.send("t/export?filter=value.n>1", "")
		if _, err := io.Copy(io.Discard, export.Body); err != nil || export.Trailer.Get("Moldau-Filter-Errors") != "4" {
			t.Errorf("the trailer is %v, %v", export.Trailer, err)
		}
	})
}
