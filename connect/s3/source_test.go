package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/connecttest"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/connect/kithook"
)

type fakeObjects struct {
	sync.Mutex
	content map[string]string
	hidden  string // a key that the next listing misses
	down    bool
	salt    string // changes the ETags
}

func (f *fakeObjects) with(change func()) { f.Lock(); defer f.Unlock(); change() }

var errDown = connect.Retriable(errors.New("down"))

func (f *fakeObjects) walk(_ context.Context, prefix string, each func(object) bool) error {
	f.Lock()
	defer f.Unlock()
	if f.down {
		return errDown
	}
	for _, key := range slices.Sorted(maps.Keys(f.content)) {
		if strings.HasPrefix(key, prefix) && key != f.hidden {
			each(object{Key: key, Size: int64(len(f.content[key])), ETag: f.content[key] + f.salt})
		}
	}
	f.hidden = ""
	return nil
}

func (f *fakeObjects) download(_ context.Context, o object, to io.Writer) error {
	f.Lock()
	defer f.Unlock()
	if f.down {
		return errDown
	}
	_, err := io.WriteString(to, f.content[o.Key])
	return err
}

func (*fakeObjects) Close() error { return nil }

func (f *fakeObjects) open(task *connect.SourceTask) (connect.Source, error) {
	selection, err := newSelection(task.Config)
	if err != nil {
		return nil, err
	}
	return openSource(task, selection, f)
}

func TestSourceKit(t *testing.T) {
	for _, mode := range []string{"RESTORE_BACKUP", "GENERIC"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			var f *fakeObjects
			plugin := Source
			plugin.Validate = nil
			plugin.NewSource = func(_ context.Context, task *connect.SourceTask) (connect.Source, error) { return f.open(task) }
			kithook.Wrap(t, synctest.Test)
			connecttest.TestSource(t, plugin, func(*testing.T) connecttest.SourceSystem {
				f = &fakeObjects{content: map[string]string{"topics/t/b/t+0+0.json": "0\n1\n2\n3\n4\n", "topics/t/a/t+0+5.json": "5\n6\n"}}
				return connecttest.SourceSystem{
					Config:  map[string]string{bucketSetting: "bucket", "mode": mode, routesSetting: "t:.*", "s3.poll.interval.ms": "2", "record.batch.max.size": "2"},
					Present: 7,
					Write: func(_ context.Context, item int) error {
						f.with(func() { f.content[fmt.Sprintf("topics/t/%d/t+%d+%d.json", item%2, item%3, item)] = fmt.Sprint(item) })
						return nil
					},
					Item:   func(r connect.Record) (int, bool) { return int(r.Value.Value.(int64)), true },
					Outage: func() func() { f.with(func() { f.down = true }); return func() { f.with(func() { f.down = false }) } },
				}
			})
		})
	}
}

func TestSourceReads(t *testing.T) {
	type files = map[string]string
	for _, c := range []struct {
		f    *fakeObjects
		want string
	}{
		{&fakeObjects{content: files{"topics/t/b/t+1+9.json": "1", "topics/t/a/t+1+10.json": "2"}, hidden: "topics/t/b/t+1+9.json"}, "t/1 null=1 [];t/1 null=2 [];"},
		{&fakeObjects{content: files{
			"topics/t/t+0+0.json": "null", "topics/t/t+0+0.keys.bin": "k\n", "topics/t/t+0+0.headers.json": `[{"key":"h","value":"v"}]`,
			"topics/_moldau/c/t/0/t+0+1.json": "1", "topics/t/_SUCCESS": "x", "other/t+0+1.json": "1",
		}}, "t/0 aw===null [{h v}];"},
		{&fakeObjects{content: files{"topics/t/t+0+0.json": "1\n2", "topics/t/t+0+0.keys.json": "1"}}, "record 2: reading its key"},
		{&fakeObjects{content: files{"topics/t/t+0+0.json": "1\n{"}}, "file topics/t/t+0+0.json: record 2: line 2 is not"},
		{&fakeObjects{content: files{"topics/t/t+0+0.avro": "1"}}, "not an Avro"},
		{&fakeObjects{content: files{"topics/t/t+0+0.csv": "1"}}, "set format.class"},
		{&fakeObjects{content: files{"topics/a/t+0+0.json": "1", "topics/b/t+0+0.json": "1"}}, "start at the same record"},
	} {
		task := &connect.SourceTask{Task: connect.Task{Count: 1}}
		task.Config, _ = sourceSettings.Parse(map[string]string{bucketSetting: "bucket"})
		s, err := c.f.open(task)
		got := ""
		for more := true; err == nil && more; more = len(s.(*source).queue) > 0 {
			var batch connect.Batch
			batch, err = s.Poll(t.Context())
			for _, r := range batch.Records {
				got += fmt.Sprintf("%s/%d %s=%s %v;", r.Topic, *r.Partition, r.Key, r.Value, r.Headers)
			}
		}
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %q, %v; want %q", got, err, c.want)
		}
	}
}

// readAll returns the values that a source reads after some offsets, and the offsets after that.
func (f *fakeObjects) readAll(t *testing.T, mode string, offsets []connect.SourceOffset) (values string, _ []connect.SourceOffset, err error) {
	task := &connect.SourceTask{Task: connect.Task{Count: 1}, Offsets: offsets}
	task.Logger = slog.New(slog.DiscardHandler)
	task.Config, _ = sourceSettings.Parse(map[string]string{bucketSetting: "bucket", "mode": mode, routesSetting: "t:.*"})
	s, err := f.open(task)
	for more := true; err == nil && more; more = len(s.(*source).queue) > 0 {
		var batch connect.Batch
		batch, err = s.Poll(t.Context())
		for _, r := range batch.Records {
			values += r.Value.String()
		}
		offsets = append(offsets, batch.Offsets...)
	}
	return values, offsets, err
}

func TestSourceKnowsItsFiles(t *testing.T) {
	type files = map[string]string
	const first, between, last, next = "topics/t/t+0+0.json", "topics/t/t+0+3.json", "topics/t/t+0+5.json", "topics/t/t+0+9.json"
	for name, c := range map[string]struct {
		then             files
		restore, generic string
	}{
		"same content":    {files{first: "1", last: "2", next: "3"}, "3", "3"},
		"oldest expired":  {files{last: "2", next: "3"}, "3", "3"},
		"all expired":     {files{next: "3"}, "3", "3"},
		"replaced":        {files{first: "1", last: "7"}, "it was replaced", "7"},
		"added late":      {files{first: "1", between: "7", last: "2"}, "added late", "7"},
		"a shorter topic": {files{first: "7"}, "created anew", "7"},
	} {
		for mode, want := range map[string]string{"RESTORE_BACKUP": c.restore, "GENERIC": c.generic} {
			f := &fakeObjects{content: files{first: "1", last: "2"}}
			_, offsets, err := f.readAll(t, mode, nil)
			if err != nil {
				t.Fatal(err)
			}
			f.content, f.salt = c.then, "copied"
			got, offsets, err := f.readAll(t, mode, offsets)
			if err == nil && got != want || err != nil && (len(want) == 1 || !strings.Contains(err.Error(), want)) {
				t.Errorf("%s, %s: got %q, %v; want %q", name, mode, got, err, want)
			}
			if again, _, errAgain := f.readAll(t, mode, offsets); again != "" || (errAgain == nil) != (err == nil) {
				t.Errorf("%s, %s: a restart gives %q, %v", name, mode, again, errAgain)
			}
		}
	}
}

func TestSourceResumesAnOffsetOfRelease020(t *testing.T) {
	f := &fakeObjects{content: map[string]string{"topics/t/t+0+0.json": "1", "topics/t/t+0+5.json": "2\n3"}}
	got, _, err := f.readAll(t, "RESTORE_BACKUP", []connect.SourceOffset{{
		Partition: map[string]any{"topic": "t", "partition": int64(0)},
		Offset:    map[string]any{"file": int64(5), "records": int64(1), "done": false},
	}})
	if got != "3" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
