package diagnostics

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/redact"
)

const (
	// ringBytesMax bounds the memory of the lines of one level.
	ringBytesMax = 1 << 20
	// What a line and an attribute take besides their texts.
	lineBytes = 96
	attrBytes = 40
)

// Log holds the latest lines of a logger. Each level has its own ring, so that a flood of debug lines or
// warnings does not push out the error that caused it. The zero value is empty.
type Log struct {
	mu    sync.Mutex // leaf
	lines uint64     // ever added
	rings [4]ring    // by ringOf
}

type ring struct {
	lines   []line // the oldest first
	bytes   int
	dropped int64
}

// A line does not change, and refers to no memory of whoever logged it.
type line struct {
	number  uint64
	time    time.Time
	level   slog.Level
	message string
	attrs   []slog.Attr
}

func (l *line) size() int {
	size := lineBytes + len(l.message)
	for _, a := range l.attrs {
		size += attrBytes
		if a.Value.Kind() == slog.KindString {
			size += len(a.Value.String())
		}
	}
	return size
}

func ringOf(level slog.Level) int {
	const step = slog.LevelInfo - slog.LevelDebug
	return int((min(max(level, slog.LevelDebug), slog.LevelError) - slog.LevelDebug) / step)
}

func (l *Log) add(next line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines++
	next.number = l.lines
	r := &l.rings[ringOf(next.level)]
	r.lines = append(r.lines, next)
	r.bytes += next.size()
	for r.bytes > ringBytesMax && len(r.lines) > 1 {
		r.bytes -= r.lines[0].size()
		r.lines[0] = line{}
		r.lines = r.lines[1:]
		r.dropped++
	}
}

// snapshot returns the lines, and one more where each level begins that has lost some.
func (l *Log) snapshot() (all []line) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.rings {
		if r.dropped > 0 {
			gap := r.lines[0]
			gap.message, gap.attrs = fmt.Sprintf("%d earlier lines of this level are no longer in memory", r.dropped), nil
			all = append(all, gap)
		}
		all = append(all, r.lines...)
	}
	return all
}

// write writes the lines as JSON, the oldest first. Texts are searched here, which keeps logging cheap.
func (l *Log) write(ctx context.Context, w io.Writer, secrets redact.Secrets) error {
	lines := l.snapshot()
	slices.SortStableFunc(lines, func(a, b line) int { return cmp.Compare(a.number, b.number) })
	out := slog.NewJSONHandler(w, nil)
	for _, kept := range lines {
		r := slog.NewRecord(kept.time.UTC(), kept.level, redact.Message(secrets.Redact(kept.message)), 0)
		for _, a := range kept.attrs {
			r.AddAttrs(redactAttr(a, secrets))
		}
		if err := cmp.Or(out.Handle(ctx, r), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Tee returns a logger that adds to l whatever it writes to logger.
func (l *Log) Tee(logger *slog.Logger) *slog.Logger {
	return slog.New(tee{Handler: logger.Handler(), log: l})
}

type tee struct {
	slog.Handler
	log   *Log
	attrs []slog.Attr
}

func (t tee) Handle(ctx context.Context, r slog.Record) error {
	attrs := append(make([]slog.Attr, 0, len(t.attrs)+r.NumAttrs()), t.attrs...)
	for a := range r.Attrs {
		attrs = appendAllowed(attrs, a)
	}
	t.log.add(line{time: r.Time, level: r.Level, message: clip(r.Message), attrs: attrs}) // first, because a full pipe blocks the handler
	return t.Handler.Handle(ctx, r)
}

func (t tee) WithAttrs(attrs []slog.Attr) slog.Handler {
	t.attrs = slices.Clip(t.attrs)
	for _, a := range attrs {
		t.attrs = appendAllowed(t.attrs, a)
	}
	t.Handler = t.Handler.WithAttrs(attrs)
	return t
}

// WithGroup does not qualify the keys in the Log.
func (t tee) WithGroup(name string) slog.Handler {
	t.Handler = t.Handler.WithGroup(name)
	return t
}
