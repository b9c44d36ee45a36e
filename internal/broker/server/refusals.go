package server

import (
	"maps"
	"sync"
	"time"
)

const (
	// logRepeatInterval is how often the same refusal is logged.
	logRepeatInterval = time.Minute
	// logKeysMax bounds what is remembered of them, and so how many are logged in that time.
	logKeysMax = 100
)

// LogLimiter remembers what was refused, and why, for those who come back several times a second.
type LogLimiter struct {
	mu   sync.Mutex // leaf
	last map[string]time.Time
}

// Suppress tells whether the same was logged a short time ago, or too much else; if not, it is about to be.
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
