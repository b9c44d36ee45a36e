package oracle

import (
	"strconv"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
)

// There is no run with restarts: a punctuator starts its schedule anew with its task, in Java too.
func TestProcessors(t *testing.T) {
	eachRecording(t, "processors", processorCases, func(t *testing.T, r recording) {
		r.compare(t, "without restarts", r.replay(t, nil))
	})
}

type (
	stringContext   = streams.Context[string, string]
	stringRecord    = streams.Record[string, string]
	stringProcessor = streams.Processor[string, string]
)

var processorCases = cases{
	"punctuate":      func(b *streams.Builder) { streams.Process(stream(b, "a"), "p", buffer, buffered).To(out) },
	"punctuate-only": func(b *streams.Builder) { streams.Process(stream(b, "a"), "p", ticker).To(out) },
}

var buffered = streams.NewKeyValueStore("buffer", streams.String, streams.String)

// buffer collects values by key, and empties the store downstream every 10 ms.
func buffer(c *stringContext) stringProcessor {
	store := buffered.In(c)
	c.Every(10*time.Millisecond, streams.StreamTime, func(time.Time) error {
		for key, value := range store.All() {
			c.Emit(key, value)
			store.Delete(key)
		}
		return nil
	})
	return func(r stringRecord) error {
		if !r.NullValue {
			old, _ := store.Get("k" + r.Key)
			store.Put("k"+r.Key, concat(old, r.Value))
		}
		return nil
	}
}

// ticker emits a tick every 7 ms.
func ticker(c *stringContext) stringProcessor {
	ticks := 0
	c.Every(7*time.Millisecond, streams.StreamTime, func(time.Time) error {
		ticks++
		c.Emit("tick", strconv.Itoa(ticks))
		return nil
	})
	return func(stringRecord) error { return nil }
}
