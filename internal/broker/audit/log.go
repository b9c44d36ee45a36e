package audit

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Log receives the events of one node. A nil Log drops them. It is safe for concurrent use.
type Log struct {
	node          ids.NodeID
	lines, copies output

	mu      sync.Mutex // taken before that of an output
	repeats repeats
	window  *time.Timer     // nil while there has been no rejection
	copying context.Context // of the writes of copies; nil while there are none
	closed  bool
}

// New returns a Log that writes to logger: rejections as warnings, and changes at level Info.
func New(logger *slog.Logger, node ids.NodeID) *Log {
	l := &Log{node: node, lines: output{node: node}, copies: output{node: node}}
	l.lines.write = func(ctx context.Context, events []Event) error {
		for i := range events {
			logEvent(ctx, logger, &events[i])
		}
		return nil
	}
	return l
}

// logEvent writes a change of a log level at any level, because that can hide all later changes.
func logEvent(ctx context.Context, logger *slog.Logger, e *Event) {
	level := slog.LevelInfo
	if e.rejected() {
		level = slog.LevelWarn
	}
	if logger.Enabled(ctx, level) || !e.rejected() && strings.HasPrefix(e.Resource, "broker-logger:") {
		line := slog.NewRecord(time.Now(), level, "audit", 0)
		line.AddAttrs(slog.Any("event", json.RawMessage(e.JSON())))
		_ = logger.Handler().Handle(ctx, line) // as the logger ignores the error
	}
}

// CopyTo gives later events to write as well, until stop is called. That waits for the queued
// events until its context ends. CopyTo is called at most once.
func (l *Log) CopyTo(write WriteFunc) (stop func(context.Context)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	writing, cancel := context.WithCancel(context.Background())
	l.copies.write, l.copying = write, writing
	return func(ctx context.Context) {
		defer cancel()
		l.mu.Lock()
		l.endWindowLocked()
		l.copying = nil
		l.mu.Unlock()
		defer context.AfterFunc(ctx, cancel)()
		l.copies.running.Wait()
		l.reportUncopied()
	}
}

// reportUncopied logs how many events the topic lacks without saying so itself.
func (l *Log) reportUncopied() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if count := l.copies.takeUnmarked(); count > 0 && !l.closed {
		l.lines.add(context.Background(), l.lines.gapEvent("events were not written to the audit topic before the node stopped", count))
	}
}

// Record adds an event, without waiting for any output.
func (l *Log) Record(e Event) {
	if l == nil {
		return
	}
	e.clean()
	e.Time = time.Time{}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if e.rejected() && l.window == nil {
		l.window = time.AfterFunc(window, l.endWindow)
	}
	if !e.rejected() || l.repeats.add(e) {
		l.emitLocked(e)
	}
}

func (l *Log) emitLocked(e Event) {
	e.Time, e.Node = time.Now().UTC(), l.node
	l.lines.add(context.Background(), e)
	if l.copying != nil && l.copies.add(l.copying, e) {
		l.lines.add(context.Background(), l.lines.gapEvent("the audit topic is unavailable or too slow; events are dropped from it until it catches up", 0))
	}
}

func (l *Log) endWindow() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endWindowLocked()
}

func (l *Log) endWindowLocked() {
	if l.window != nil {
		l.window.Stop()
		l.window = nil
	}
	for _, e := range l.repeats.drain() {
		l.emitLocked(e)
	}
}

// Dropped returns how many events did not reach the logger, and the function of CopyTo.
func (l *Log) Dropped() (lines, copies int64) { return l.lines.dropped.Load(), l.copies.dropped.Load() }

// Close writes the counts and the queued events to the logger. Later events are ignored.
func (l *Log) Close() {
	l.mu.Lock()
	l.endWindowLocked()
	l.closed = true
	l.mu.Unlock()
	l.lines.running.Wait()
}
