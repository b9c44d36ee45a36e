package file

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/test/harness/virtual"
)

// A fixture is a directory with app.log, and a source that reads it.
type fixture struct {
	*testing.T
	dir     string
	clock   time.Time // of the last write; long enough ago for rotated files to have settled
	config  map[string]string
	offsets []connect.SourceOffset
	source  connect.Source
	log     bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{T: t, dir: t.TempDir(), clock: time.Now().Add(-time.Hour)}
	f.config = map[string]string{"file": f.path("app.log"), "topic": "lines", "batch.size": "2"}
	t.Cleanup(f.stop)
	return f
}

func (f *fixture) path(name string) string { return filepath.Join(f.dir, name) }

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) connector(p connect.Plugin) connect.Connector {
	cfg, err := p.Settings.Parse(f.config)
	f.must(err)
	return connect.Connector{Config: cfg, Logger: slog.New(slog.NewTextHandler(&f.log, nil)), OpenFile: os.OpenFile}
}

func (f *fixture) append(name, text string) {
	file, err := os.OpenFile(f.path(name), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	f.must(err)
	_, err = file.WriteString(text)
	f.clock = f.clock.Add(time.Second)
	f.must(errors.Join(err, file.Close(), os.Chtimes(f.path(name), f.clock, f.clock)))
}

func (f *fixture) rename(from, to string) { f.must(os.Rename(f.path(from), f.path(to))) }
func (f *fixture) truncate()              { f.must(os.Truncate(f.path("app.log"), 0)) }

func (f *fixture) contents(name string) string {
	b, err := os.ReadFile(f.path(name))
	f.must(err)
	return string(b)
}

func (f *fixture) stop() {
	if f.source != nil {
		f.must(f.source.Close())
		f.source = nil
	}
}

func (f *fixture) store(offset map[string]any) {
	f.stop()
	f.offsets = []connect.SourceOffset{{Partition: map[string]any{"filename": f.config["file"]}, Offset: offset}}
}

// read returns the lines up to the first empty batch. With restart, each batch has a new task.
func (f *fixture) read(restart bool) (lines []string, err error) {
	for {
		if f.source == nil {
			task := &connect.SourceTask{Task: connect.Task{Connector: f.connector(Source), Count: 1}, Offsets: f.offsets}
			if f.source, err = Source.NewSource(f.Context(), task); err != nil {
				return lines, err
			}
		}
		batch, err := f.source.Poll(f.Context())
		for _, r := range batch.Records {
			lines = append(lines, r.Value.Value.(string))
		}
		if restart {
			f.stop()
		}
		if err != nil || len(batch.Records) == 0 {
			return lines, err
		}
		f.offsets = batch.Offsets
	}
}

func (f *fixture) expect(restart bool, want ...string) {
	f.Helper()
	if got, err := f.read(restart); err != nil || !slices.Equal(got, want) {
		f.Fatalf("read %.40q, %v; want %.40q", got, err, want)
	}
}

func TestLines(t *testing.T) {
	long := strings.Repeat("x", 3*readBytesMax)
	for text, want := range map[string][]string{
		"a\nb\r\nc\rd\n\n\r\n":              {"a", "b", "c", "d", "", ""},
		"\xef\xbb\xbfa\nb\n\xef\xbb\xbfc\n": {"a", "b", "\xef\xbb\xbfc"},
		"ž\n\xff\x00\n":                     {"ž", "\xff\x00"},
		"a\nb":                              {"a"},
		"a\nb\r":                            {"a"},
		"a\n" + long + "\nb\n":              {"a", long, "b"},
	} {
		t.Run("", func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				f := newFixture(t)
				f.append("app.log", text)
				f.expect(true, want...)
			})
		})
	}
}

func TestSourceWaitsForTheFileAndForLineEndings(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newFixture(t)
		f.expect(false)
		f.append("app.log", "a")
		f.expect(false)
		f.append("app.log", "b\r")
		f.expect(false)
		f.append("app.log", "\nc\n")
		f.expect(false, "ab", "c")
		if got := f.offsets[0]; got.Partition["filename"] != f.config["file"] || got.Offset["position"] != int64(6) {
			t.Errorf("the offset is %v", got)
		}
	})
}

func TestUnreadableText(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		for text, want := range map[string]string{
			"12345\n123456\n": "at byte 6: the line is longer than 5 bytes",
			"12345\n123456":   "at byte 6: the line is longer than 5 bytes",
			"\xff\xfea\x00":   "UTF-16",
		} {
			f := newFixture(t)
			f.config["max.line.bytes"] = "5"
			f.append("app.log", text)
			if _, err := f.read(false); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%q: %v; want %q", text, err, want)
			}
		}
	})
}

// Each case starts after "a" and "b" are read.
var rotations = map[string]struct {
	rotate func(*fixture)
	want   []string
	warns  bool
}{
	"rename": {want: []string{"c", "d", "e"}, rotate: func(f *fixture) {
		f.rename("app.log", "archive")
		f.append("archive", "c\nd")
		f.append("app.log", "e\n")
	}},
	"rename without a new file": {want: []string{"c"}, rotate: func(f *fixture) {
		f.append("app.log", "c\n")
		f.rename("app.log", "app.log.1")
	}},
	"rename to a file that starts alike": {want: []string{"c", "a", "b", "d"}, rotate: func(f *fixture) {
		f.append("app.log", "c\n")
		f.rename("app.log", "app.log.1")
		f.append("app.log", "a\nb\nd\n")
	}},
	"three renames": {want: []string{"c", "d", "e", "f"}, rotate: func(f *fixture) {
		f.append("app.log.4", "older\n")
		f.append("app.log", "c\n")
		f.rename("app.log", "app.log.3")
		f.append("app.log.2", "d\n")
		f.append("app.log.1.gz", "compressed\n")
		f.append("app-1.log", "unrelated\n")
		f.append("app.log.1", "e\n")
		f.append("app.log", "f\n")
	}},
	"delete after a second rotation": {want: []string{"d"}, warns: true, rotate: func(f *fixture) {
		f.append("app.log.1.gz", "c\n")
		f.append("new", "d\n")
		f.rename("new", "app.log")
	}},
	"copy and truncate": {want: []string{"c", "longer than before"}, rotate: func(f *fixture) {
		f.append("app-2030-01-01.log", "a\nb\nc\n")
		f.truncate()
		f.append("app.log", "longer than before\n")
	}},
	"truncate beside a sink's output": {want: []string{"c"}, warns: true, rotate: func(f *fixture) {
		f.append("app.log.out", "a\nb\nb\n")
		f.truncate()
		f.append("app.log", "c\n")
	}},
	"replace with a longer copy": {want: []string{"c"}, rotate: func(f *fixture) {
		f.append("new", "a\nb\nc\n")
		f.rename("new", "app.log")
	}},
}

func TestRotation(t *testing.T) {
	for name, c := range rotations {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/restart=%v", name, restart), func(t *testing.T) {
				virtual.Parallel(t, func(t *testing.T) {
					f := newFixture(t)
					f.append("app.log", "a\nb\n")
					f.expect(restart, "a", "b")
					c.rotate(f)
					f.expect(restart, c.want...)
					if warned := strings.Contains(f.log.String(), "ERROR"); warned != c.warns || strings.Contains(f.log.String(), "WARN") {
						t.Errorf("warned = %v; the log:\n%s", warned, &f.log)
					}
				})
			})
		}
	}
}

func TestOldFileIsReadUntilItsWriterMoves(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newFixture(t)
		f.append("app.log", "a\n")
		f.expect(false, "a")
		f.rename("app.log", "app.log.1")
		f.append("app.log", "")
		f.expect(false)
		f.append("app.log.1", "b\n")
		f.append("app.log", "c\n")
		f.expect(false, "b", "c")
	})
}

func TestTruncationOfALongFileThatStartsAlike(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f, header := newFixture(t), strings.Repeat("h", 3*sampleBytes)
		f.append("app.log", header+"\na\n")
		f.expect(true, header, "a")
		f.truncate()
		f.append("app.log", header+"\nb\nc\n")
		f.expect(true, header, "b", "c")
	})
}

func TestOffsetWithoutFingerprint(t *testing.T) {
	for position, want := range map[int64]string{0: "ab cd ef", 4: "cd ef", 3: "ab cd ef", 5: "cd ef", 10: "", 11: "ab cd ef"} {
		t.Run(fmt.Sprint(position), func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				f := newFixture(t)
				f.append("app.log", "ab\r\ncd\nef\n")
				// The fingerprint is of another position, as after an edit.
				f.store(map[string]any{"position": position, "fingerprint": "1:7:1:1"})
				f.expect(false, strings.Fields(want)...)
			})
		})
	}
}

func TestStoredFingerprintKeepsItsMeaning(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		f := newFixture(t)
		f.append("app.log.1", "123456789\n")
		f.append("app.log", "new\n")
		f.store(map[string]any{"position": int64(9), "fingerprint": "1:9:0:cbf43926cbf43926"}) // CRC-32's check value
		f.expect(false, "", "new")
	})
}

func TestValidateOffset(t *testing.T) {
	cfg, partition := connect.Config{"file": "f"}, map[string]any{"filename": "f"}
	for i, c := range []struct {
		cfg               connect.Config
		partition, offset map[string]any
		valid             bool
	}{
		{cfg, partition, map[string]any{"position": int64(0)}, true},
		{cfg, map[string]any{"other": "f"}, nil, true},
		{cfg, map[string]any{"other": "f"}, map[string]any{"position": int64(0)}, false},
		{cfg, partition, map[string]any{"position": int64(-1)}, false},
		{cfg, partition, map[string]any{"position": "1"}, false},
		{cfg, partition, map[string]any{}, false},
		{nil, partition, map[string]any{"position": int64(0)}, false},
	} {
		if err := Source.ValidateOffset(c.cfg, connect.SourceOffset{Partition: c.partition, Offset: c.offset}); (err == nil) != c.valid {
			t.Errorf("case %d: %v", i, err)
		}
	}
}

func TestValidate(t *testing.T) {
	for _, p := range []connect.Plugin{Source, Sink} {
		f := newFixture(t)
		c := f.connector(p)
		f.must(p.Validate(t.Context(), &c))
		if entries, _ := os.ReadDir(f.dir); len(entries) > 0 {
			t.Errorf("%s: validation created a file", p.Class)
		}
		c.Config["file"] = f.dir
		if _, ok := errors.AsType[*connect.SettingError](p.Validate(t.Context(), &c)); !ok {
			t.Errorf("%s accepts a directory", p.Class)
		}
		c.OpenFile = func(string, int, os.FileMode) (*os.File, error) { return nil, os.ErrPermission }
		if err := p.Validate(t.Context(), &c); !errors.Is(err, os.ErrPermission) {
			t.Errorf("%s, for a path that the worker forbids: %v", p.Class, err)
		}
	}
	if Source.Validate(t.Context(), &connect.Connector{Config: connect.Config{"exactly.once.support": "required"}}) == nil {
		t.Error("standard input is accepted as exactly-once")
	}
}

func TestStreamPassesFromTaskToTask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		input := newStream(iotest.OneByteReader(strings.NewReader("\xef\xbb\xbfa\r\nb\nc")))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got []string
		for len(got) < 3 && ctx.Err() == nil {
			batch, err := (&streamSource{splitter{batchSize: 1, maxLine: 9}, input}).Poll(ctx)
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range batch.Records {
				got = append(got, r.Value.String())
			}
		}
		if !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("read %q", got)
		}
	})
}
