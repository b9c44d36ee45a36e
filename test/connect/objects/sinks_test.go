//go:build manual && linux

package objects

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/test/harness/wait"
)

// A target is a server that a sink writes to.
type target struct {
	plugin connect.Plugin
	config func(entries ...string) map[string]string // that of the sink's page
	walk   func(dir string) []string                 // the files under a directory
	read   func(name string) ([]byte, error)
	// reader and prefix are for read.py.
	reader, prefix string
}

const partitions = 3

// order returns a record's value. Later ones have one more field.
func order(id int) string {
	note := ""
	if id >= 1000 {
		note = fmt.Sprintf(`,"note":"ž %d"`, id)
	}
	return fmt.Sprintf(`{"id":%d,"amount":%d.25,"at":%d,"day":%d,"country":%q,"lines":[{"sku":"a","n":[%d,1]},{"sku":"b","n":[2]}],"attrs":{"k":%t}%s}`,
		id, id%7-3, 1740787200000+int64(id)*60001, 20000+id%5, []string{"CZ", "a/../b c"}[id%2], id, id%3 == 0, note)
}

// enveloped returns the same value with a schema.
func enveloped(id int) string {
	note := ""
	if id >= 1000 {
		note = `,{"field":"note","type":"string","optional":true}`
	}
	const logical = `"name":"org.apache.kafka.connect.data.`
	return `{"schema":{"type":"struct","fields":[{"field":"id","type":"int32"},{"field":"amount","type":"bytes","optional":true,` + logical + `Decimal","parameters":{"scale":"2"}},
		{"field":"at","type":"int64",` + logical + `Timestamp"},{"field":"day","type":"int32",` + logical + `Date"},{"field":"country","type":"string"},
		{"field":"lines","type":"array","items":{"type":"struct","fields":[{"field":"sku","type":"string"},{"field":"n","type":"array","items":{"type":"int64"}}]}},
		{"field":"attrs","type":"map","keys":{"type":"string"},"values":{"type":"boolean"}}` + note + `]},"payload":` + order(id) + "}"
}

// produce writes orders to the topics "orders" and, with schemas, "typed".
func (r *rig) produce(from, to int) error {
	var records []*kgo.Record
	for id := from; id < to; id++ {
		for topic, value := range map[string]string{"orders": order(id), "typed": enveloped(id)} {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(id % partitions), Key: fmt.Append(nil, "k", id), Value: []byte(value),
				Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, "v", id)}}})
		}
	}
	return r.client.ProduceSync(r.Context(), records...).FirstErr()
}

// trickle produces until the function that it returns is called, which returns the number of orders.
func (r *rig) trickle() func() int {
	ctx, cancel := context.WithCancel(r.Context())
	count := make(chan int, 1)
	go func() {
		n := 0
		for ; (ctx.Err() == nil || n < 1500) && r.produce(n, n+10) == nil; n += 10 {
			time.Sleep(150 * time.Millisecond)
		}
		count <- n
	}()
	return func() int { cancel(); return <-count }
}

var typed = []string{"topics=typed", "value.converter.schemas.enable=true"}

// testKilledWorkers runs sinks, by name, while workers are killed and frozen during uploads.
func testKilledWorkers(t *testing.T, to target, sinks map[string][]string) {
	r := newRig(t, 2)
	r.createTopics(partitions, "orders", "typed")
	var names, dirs []string
	for name, entries := range sinks {
		config := to.config(append(entries, "topics.dir=killed/"+name, "flush.size=150", "rotate.schedule.interval.ms=3000")...)
		r.create(name, config)
		names, dirs = append(names, name), append(dirs, to.prefix+"/killed/"+name+"/"+config["topics"])
	}
	stop := r.trickle()
	r.disturb(names, func() (staged []string) {
		for _, name := range names {
			staged = append(staged, slices.DeleteFunc(to.walk("killed/"+name+"/_moldau"), func(f string) bool { return !strings.HasSuffix(f, ".staged") })...)
		}
		return staged
	})
	count := stop()
	for _, name := range names {
		wait.Until(t, name+" has written all records", func() bool { return r.committed(name) == int64(count) })
	}
	output := json.NewDecoder(bytes.NewReader(python(t, append([]string{to.reader}, dirs...)...)))
	for _, name := range names {
		var rows []map[string]any
		must(0, output.Decode(&rows))
		compare(t, name, rows, count)
		t.Logf("%s: %s reads %d rows from %d files", name, to.reader, len(rows), len(to.walk("killed/"+name)))
	}
}

// disturb kills workers until three kills have left uploads unpublished, and freezes one until the
// other has taken over.
func (r *rig) disturb(sinks []string, staged func() []string) {
	awaitProgress := func() {
		for _, name := range sinks {
			before := r.committed(name)
			wait.Until(r.T, name+" makes progress", func() bool { return r.committed(name) > before })
		}
	}
	awaitUpload := func() {
		old := staged()
		wait.Until(r.T, "an upload is in progress", func() bool {
			return slices.ContainsFunc(staged(), func(name string) bool { return !slices.Contains(old, name) })
		})
	}
	kills := 0
	for interrupted := 0; interrupted < 3; kills++ {
		awaitProgress()
		awaitUpload()
		for _, w := range r.workers {
			w.Kill()
		}
		if len(staged()) > 0 {
			interrupted++
		}
		for i, w := range r.workers {
			r.workers[i] = r.startWorker(w.address)
		}
	}
	awaitProgress()
	awaitUpload()
	must(0, r.workers[1].Pause())
	time.Sleep(12 * time.Second) // twice the session timeout
	awaitProgress()
	must(0, r.workers[1].Continue())
	awaitProgress()
	r.Logf("killed both workers %d times", kills)
}

func compare(t *testing.T, name string, rows []map[string]any, count int) {
	t.Helper()
	slices.SortFunc(rows, func(a, b map[string]any) int { return int(a["id"].(float64) - b["id"].(float64)) })
	if len(rows) != count {
		t.Errorf("%s: %d rows, want %d", name, len(rows), count)
	}
	for id, row := range rows {
		var want map[string]any
		if must(0, json.Unmarshal([]byte(order(id)), &want)); !reflect.DeepEqual(row, want) {
			t.Errorf("%s: got %v, want %v", name, row, want)
			return
		}
	}
}

func testKit(t *testing.T, to target) {
	connecttest.TestSink(t, to.plugin, func(t *testing.T) connecttest.SinkSystem {
		t.Parallel()
		config := to.config("topics=t", "topics.dir="+t.Name(), "format.class=JsonFormat", "flush.size=4")
		return connecttest.SinkSystem{
			Config: config, ExactlyOnce: true,
			Record:  func(item int) connect.Record { return connect.Record{Value: connect.Data{Value: int64(item)}} },
			Invalid: func(int) connect.Record { return connect.Record{} },
			Read: func(context.Context) (items []int, _ error) {
				for _, name := range to.walk(t.Name() + "/t") {
					content, err := to.read(name)
					for lines := json.NewDecoder(bytes.NewReader(content)); err == nil; {
						var item int
						if err = lines.Decode(&item); err == nil {
							items = append(items, item)
						}
					}
					if err != io.EOF {
						return nil, err
					}
				}
				return items, nil
			},
		}
	})
}

// testValidation checks the error for each list of changed settings.
func testValidation(t *testing.T, config func(...string) map[string]string, cases map[string]string) {
	r := newRig(t, 1)
	for entries, want := range cases {
		status, text := r.workers[0].call("PUT", "/connectors/bad/config", config(strings.Fields(entries)...))
		if status != 400 || !strings.Contains(text, want) {
			t.Errorf("%s: got %d %s, want %q", entries, status, text, want)
		}
	}
}
