package file

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/moldau/moldau/connect"
)

func (f *fixture) openSink() (connect.Sink, error) {
	return Sink.NewSink(f.Context(), &connect.SinkTask{Task: connect.Task{Connector: f.connector(Sink), Count: 1}})
}

func recordsOf(values ...any) (records []connect.Record) {
	for _, v := range values {
		records = append(records, connect.Record{Value: connect.Data{Value: v}})
	}
	return records
}

func TestSinkOutput(t *testing.T) {
	schema := &connect.Schema{Type: connect.TypeStruct, Fields: []connect.Field{{Name: "id", Schema: &connect.Schema{Type: connect.TypeInt64}}}}
	for before, kept := range map[string]string{"": "", "whole\n": "whole\n", "whole\nto": "whole\nto\n"} {
		f := newFixture(t)
		f.append("app.log", before)
		s, err := f.openSink()
		f.must(err)
		f.must(s.Put(t.Context(), recordsOf("text", nil, []byte("raw"), connect.NewStruct(schema).Set("id", int64(7)), map[string]any{"a": 1.5})))
		f.must(s.Flush(t.Context()))
		f.must(s.Close())
		if got, want := f.contents("app.log"), kept+"text\nnull\nraw\nStruct{id=7}\n{a=1.5}\n"; got != want {
			t.Errorf("the file has %q, want %q", got, want)
		}
	}
}

func TestSinkWarnsOfALineBreak(t *testing.T) {
	f := newFixture(t)
	s, err := f.openSink()
	f.must(err)
	var log bytes.Buffer
	s.(*sink).logger = slog.New(slog.NewTextHandler(&log, nil))
	for want, value := range []string{"one line", "two\nlines"} {
		f.must(s.Put(t.Context(), recordsOf(value, value)))
		if strings.Count(log.String(), "line break") != want {
			t.Errorf("after %q, the log has %q", value, &log)
		}
	}
	f.must(s.Close())
}
