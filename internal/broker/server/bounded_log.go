package server

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Each kind of cause logs up to logLinesMax lines in a logWindow, and then one that counts the
// rest.
const (
	logWindow   = 10 * time.Second
	logLinesMax = 10
)

// boundedLog logs one line for each event, with a rate limit for each kind of cause, so that a
// misbehaving peer cannot flood the log.
type boundedLog struct {
	logger *slog.Logger

	mu struct {
		sync.Mutex
		kinds [causeKinds]struct {
			since time.Time // the start of the window
			lines int       // events in the window, logged or not
		}
	}
}

// write logs an event, or only counts it if its kind is over the limit.
func (l *boundedLog) write(kind causeKind, args ...any) {
	ctx := context.Background()
	if !l.logger.Enabled(ctx, kind.level()) {
		return
	}
	suppressed, write := l.count(kind, time.Now(), 1)
	l.logSuppressed(kind, suppressed)
	if write {
		l.logger.Log(ctx, kind.level(), kind.event(), args...)
	}
}

// sweep logs how many lines were suppressed in the windows that have ended.
func (l *boundedLog) sweep(now time.Time) {
	for kind := range causeKinds {
		suppressed, _ := l.count(kind, now, 0)
		l.logSuppressed(kind, suppressed)
	}
}

// count adds lines to a kind's window. It returns how many were suppressed in a window that has
// just ended, and whether the new ones may be written.
func (l *boundedLog) count(kind causeKind, now time.Time, lines int) (suppressed int, write bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	k := &l.mu.kinds[kind]
	if now.Sub(k.since) >= logWindow {
		suppressed = max(0, k.lines-logLinesMax)
		k.since = now
		k.lines = 0
	}
	k.lines += lines
	return suppressed, k.lines <= logLinesMax
}

func (l *boundedLog) logSuppressed(kind causeKind, n int) {
	if n > 0 {
		l.logger.Log(context.Background(), kind.level(), kind.event()+": further messages with the same cause were suppressed", "count", n)
	}
}

// The messages of the log lines.
const (
	eventClosed   = "connection closed"
	eventSASL     = "authentication failed"
	eventRejected = "connection refused"
	eventAccept   = "cannot accept connections, will try again"
)

func (k causeKind) event() string {
	switch k {
	case causeLimit:
		return eventRejected
	case causeSASL:
		return eventSASL
	case causeAccept:
		return eventAccept
	default:
		return eventClosed
	}
}
