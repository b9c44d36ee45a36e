package verify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/moldau/moldau/connect"
)

// A world is a table, a topic and a copy that lags until it is waited for. Rows are id, a and b.
type world struct {
	mu           sync.Mutex
	source, copy map[string][]string
	changes      []change
	captured     int // changes that are in the topic
	applied      int
	polls        int // of the sink's offsets; it catches up at every third
	// beforeRead is called with the lock held, before a table is read.
	beforeRead func(copy bool)

	tables   []string
	former   []FormerTable
	key      []int
	copyType map[string]*Type // by column, if it is not text; nil if the column is missing
	paused   bool
	withheld []map[string]string
}

type change struct {
	id  string
	row []string // nil for a delete
}

var columnNames = []string{"id", "a", "b"}

func newWorld() *world {
	return &world{
		source:     map[string][]string{},
		copy:       map[string][]string{},
		beforeRead: func(bool) {},
		tables:     []string{"t"},
		key:        []int{0},
	}
}

func (c change) apply(table map[string][]string) {
	if table[c.id] = c.row; c.row == nil {
		delete(table, c.id)
	}
}

// write changes the source. Without values it deletes the row.
func (w *world) write(id string, values ...string) {
	c := change{id: id}
	if values != nil {
		c.row = append([]string{id}, values...)
	}
	c.apply(w.source)
	w.changes = append(w.changes, c)
}

func (w *world) applyCaptured() {
	for ; w.applied < w.captured && !w.paused; w.applied++ {
		w.changes[w.applied].apply(w.copy)
	}
}

func (w *world) settle() {
	w.captured = len(w.changes)
	w.applyCaptured()
}

func (w *world) reader(copy bool) Reader {
	return func(_ context.Context, q Query, each func([][]byte) error) error {
		w.mu.Lock()
		w.beforeRead(copy)
		table := maps.Clone(map[bool]map[string][]string{false: w.source, true: w.copy}[copy])
		w.mu.Unlock()
		if !copy && slices.ContainsFunc(q.Keys, func(key []string) bool { return key[0] == "bad" }) {
			return ErrKeyType
		}
		for id, row := range table {
			if q.Keys != nil && !slices.ContainsFunc(q.Keys, func(key []string) bool { return key[0] == id }) {
				continue
			}
			var values [][]byte
			for _, name := range q.Columns {
				var value []byte
				if text := row[slices.Index(columnNames, name)]; text != "NULL" {
					value = []byte(text)
				}
				values = append(values, value)
			}
			if err := each(values); err != nil {
				return err
			}
		}
		return nil
	}
}

type worldSource struct{ *world }

func (w worldSource) Tables(context.Context) ([]string, error) { return w.tables, nil }

func (w worldSource) Former([]connect.SourceOffset) ([]FormerTable, error) { return w.former, nil }

func (w worldSource) Table(context.Context, string) (*SourceTable, error) {
	t := &SourceTable{Reader: w.reader(false), Topic: "topic", Key: w.key}
	for _, name := range columnNames {
		t.Columns = append(t.Columns, SourceColumn{Column: Column{Name: name, Type: Type{Name: "text"}}, Field: name})
	}
	t.Mark = func(context.Context) (Mark, error) {
		end := len(w.changes)
		return func([]connect.SourceOffset) (string, error) {
			if w.captured >= end {
				return "", nil
			}
			w.captured = end
			return "the source is behind", nil
		}, nil
	}
	return t, nil
}

type worldCopy struct{ *world }

func (worldCopy) TableName(string, Origin) (string, error) { return "copy", nil }

func (w worldCopy) Table(context.Context, string, Origin) (*CopyTable, error) {
	return &CopyTable{
		Reader: w.reader(true),
		Column: func(field string) (*Column, bool) {
			t, special := w.copyType[field]
			switch {
			case !special:
				return &Column{Name: field}, false
			case t == nil:
				return nil, false
			}
			return &Column{Name: field, Type: *t}, false
		},
		Withheld: func(context.Context) ([]map[string]string, error) { return w.withheld, nil },
		KeyText:  func(key connect.Data, _ string) (string, error) { return key.Value.(string), nil },
	}, nil
}

func (*world) Close() {}

func (*world) Route(_ context.Context, topic string) (Route, error) {
	return Route{Topic: topic, AtSink: topic}, nil
}

func (w *world) CheckRunning(context.Context) error {
	if w.paused {
		return errors.New("the sink is paused")
	}
	return nil
}

func (*world) SourceOffsets(context.Context) ([]connect.SourceOffset, error) { return nil, nil }

func (w *world) SinkOffsets(context.Context, string) (Offsets, error) {
	if w.polls++; w.polls%3 == 0 {
		w.applyCaptured()
	}
	return Offsets{0: int64(w.applied)}, nil
}

func (w *world) EndOffsets(context.Context, string) (Offsets, error) {
	return Offsets{0: int64(w.captured)}, nil
}

func (w *world) Keys(_ context.Context, _ string, from, to Offsets, each func(connect.Data)) error {
	for _, c := range w.changes[from[0]:to[0]] {
		each(connect.Data{Value: c.id})
	}
	return nil
}

// verify returns the report of the last table. It must be called in a bubble.
func (w *world) verify(t *testing.T, passBytes int64) TableReport {
	t.Helper()
	cfg := Config{Source: worldSource{w}, Copy: worldCopy{w}, Pipeline: w, Patience: time.Minute}
	reports, err := (&run{Config: cfg, chunks: new(chunks), passBytes: passBytes}).compareAll(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return reports[len(reports)-1]
}
