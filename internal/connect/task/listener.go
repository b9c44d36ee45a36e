package task

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// A Listener is a log handler that also hands over, as text, what a plugin has to tell its user.
type Listener struct {
	Next slog.Handler
	// Hear gets each record at Level or above, whatever the level of the log.
	Hear  func(text string)
	Level slog.Level
	// Consume keeps those records from Next.
	Consume bool

	attrs []slog.Attr
}

func (l Listener) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= l.Level || l.Next.Enabled(ctx, level)
}

func (l Listener) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= l.Level {
		l.Hear(l.text(r))
		if l.Consume || !l.Next.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return l.Next.Handle(ctx, r)
}

func (l Listener) text(r slog.Record) string {
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(l.attrs), r.Attrs) {
		details = append(details, a.String())
	}
	if len(details) == 0 {
		return r.Message
	}
	return fmt.Sprintf("%s (%s)", r.Message, strings.Join(details, ", "))
}

func (l Listener) WithAttrs(attrs []slog.Attr) slog.Handler {
	l.Next = l.Next.WithAttrs(attrs)
	l.attrs = slices.Concat(l.attrs, attrs)
	return l
}

func (l Listener) WithGroup(name string) slog.Handler {
	l.Next = l.Next.WithGroup(name)
	return l
}
