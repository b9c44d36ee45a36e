package oracle

import (
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
)

func TestWindowStores(t *testing.T) {
	sameAsJava(t, "window-stores", cases{
		"window-store":  func(b *streams.Builder) { streams.Process(stream(b, "a"), "p", buckets, windowStore).To(out) },
		"session-store": func(b *streams.Builder) { streams.Process(stream(b, "a"), "p", merger, sessionStore).To(out) },
	})
}

var (
	windowStore  = streams.NewWindowStore("s", streams.String, streams.String, time.Hour)
	sessionStore = streams.NewSessionStore("s", streams.String, streams.String, time.Hour)
)

const reach = 5 * time.Millisecond

// buckets adds a value to its window of 10 ms, and emits the windows within reach of it.
func buckets(c *stringContext) stringProcessor {
	store := windowStore.In(c)
	return func(r stringRecord) error {
		if r.NullValue {
			return nil
		}
		start := r.Time.Truncate(windowSize)
		window := streams.Windowed[string]{Key: "k" + r.Key, Start: start, End: start.Add(windowSize)}
		old, _ := store.Get(window)
		store.Put(window, concat(old, r.Value))
		for w, value := range store.Fetch(window.Key, r.Time.Add(-reach), r.Time.Add(reach)) {
			c.Emit(windowName(w), value)
		}
		return nil
	}
}

// merger merges a value with the sessions within reach of it, and emits the result.
func merger(c *stringContext) stringProcessor {
	store := sessionStore.In(c)
	return func(r stringRecord) error {
		if r.NullValue {
			return nil
		}
		session, merged := streams.Windowed[string]{Key: "k" + r.Key, Start: r.Time, End: r.Time}, r.Value
		for w, value := range store.Fetch(session.Key, r.Time.Add(-reach), r.Time.Add(reach)) {
			if w.Start.Before(session.Start) {
				session.Start = w.Start
			}
			if w.End.After(session.End) {
				session.End = w.End
			}
			merged = concat(value, merged)
			store.Delete(w)
		}
		store.Put(session, merged)
		c.Emit(windowName(session), merged)
		return nil
	}
}
