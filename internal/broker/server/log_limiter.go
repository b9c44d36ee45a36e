package server

import (
	"maps"
	"sync"
	"time"
)

const (
	// logRepeatInterval is how often the same event is logged.
	logRepeatInterval = time.Minute
	// logKeysMax bounds the events that are remembered, and so the lines logged in that interval.
	logKeysMax = 100
)

// A LogLimiter keeps peers that retry several times a second from flooding the log with the same
// rejection. The zero value is ready to use.
type LogLimiter struct {
	mu   sync.Mutex // leaf
	last map[string]time.Time
}

// Suppress reports whether an event should not be logged, because it was logged recently or too
// many others were. Otherwise it records the event, and the caller logs it.
func (r *LogLimiter) Suppress(reason string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if last, known := r.last[reason]; known && now.Sub(last) < logRepeatInterval {
		return true
	}
	maps.DeleteFunc(r.last, func(_ string, last time.Time) bool { return now.Sub(last) >= logRepeatInterval })
	if len(r.last) >= logKeysMax {
		return true
	}
	if r.last == nil {
		r.last = make(map[string]time.Time)
	}
	r.last[reason] = now
	return false
}
