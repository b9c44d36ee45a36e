package server

import (
	"maps"
	"sync"
	"time"
)

const (
	// refusalEvery is how often the same refusal is logged.
	refusalEvery = time.Minute
	// refusalsMax bounds what is remembered of them, and so how many are logged in that time.
	refusalsMax = 100
)

// Refusals remembers what was refused, and why, for those who come back several times a second.
type Refusals struct {
	mu   sync.Mutex // leaf
	last map[string]time.Time
}

// Told tells whether the same was logged a short time ago, or too much else; if not, it is about to be.
func (r *Refusals) Told(why string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if last, known := r.last[why]; known && now.Sub(last) < refusalEvery {
		return true
	}
	maps.DeleteFunc(r.last, func(_ string, last time.Time) bool { return now.Sub(last) >= refusalEvery })
	if len(r.last) >= refusalsMax {
		return true
	}
	if r.last == nil {
		r.last = make(map[string]time.Time)
	}
	r.last[why] = now
	return false
}
