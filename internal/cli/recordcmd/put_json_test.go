package recordcmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"pgregory.net/rapid"

	"github.com/moldau/moldau/internal/client/admin/records"
)

// TestJSONRecordsComeBack: what cat -o json prints and put -f json reads is the same record.
func TestJSONRecordsComeBack(t *testing.T) {
	someBytes := rapid.OneOf(rapid.Just([]byte(nil)), rapid.Just([]byte{}), rapid.SliceOfN(rapid.Byte(), 1, 20),
		rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) }))
	rapid.Check(t, func(t *rapid.T) {
		want := &kgo.Record{
			Key: someBytes.Draw(t, "key"), Value: someBytes.Draw(t, "value"), Partition: rapid.Int32Range(0, 9).Draw(t, "partition"),
			Timestamp: time.UnixMilli(rapid.Int64Range(-1, records.TimestampMsMax).Draw(t, "timestamp")),
		}
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			want.Headers = append(want.Headers, kgo.RecordHeader{Key: rapid.String().Draw(t, "name"), Value: someBytes.Draw(t, "header")})
		}
		var line bytes.Buffer
		if err := json.NewEncoder(&line).Encode(records.NewLine(want)); err != nil {
			t.Fatal(err)
		}
		next := readJSON(&line, 1<<20, func(text string) { t.Error(text) })
		got, _, err := next()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%+v, %v; want %+v", got, err, want)
		}
		if _, _, err := next(); !errors.Is(err, io.EOF) {
			t.Fatalf("after the last record: %v", err)
		}
	})
}
