package worker

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// warningsMax bounds the warnings about one config.
const warningsMax = 100

// warnings are what a plugin has logged at the level WARN or above while it checked a config.
type warnings struct {
	mu    sync.Mutex
	texts []string
}

func (w *warnings) add(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.texts) < warningsMax && !slices.Contains(w.texts, text) {
		w.texts = append(w.texts, text)
	}
}

func (w *warnings) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.texts)
}

// A warningHandler collects warnings, whatever the level of the log, and passes on the rest.
type warningHandler struct {
	next     slog.Handler
	warnings *warnings
	attrs    []slog.Attr
}

func (h warningHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || h.next.Enabled(ctx, level)
}

func (h warningHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level < slog.LevelWarn {
		return h.next.Handle(ctx, r)
	}
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(h.attrs), r.Attrs) {
		details = append(details, a.String())
	}
	if len(details) > 0 {
		r.Message = fmt.Sprintf("%s (%s)", r.Message, strings.Join(details, ", "))
	}
	h.warnings.add(r.Message)
	return nil
}

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.next = h.next.WithAttrs(attrs)
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h warningHandler) WithGroup(name string) slog.Handler {
	h.next = h.next.WithGroup(name)
	return h
}
