package integration

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
)

// The first instance fails among timers that have fired and emitted. The second has no local state.
func TestTimersTakeEffectOnce(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		var fired atomic.Int64
		store := streams.NewTimerStore("timers", streams.String, streams.WallClock)
		define := func(b *streams.Builder) {
			streams.ProcessValues(streams.From(b, in), "remind", func(c *streams.Context[string, string]) streams.Processor[string, string] {
				timers := store.In(c, func(key string, _ time.Time) error {
					c.Emit(key, key)
					if fired.Add(1) == keys/2 {
						return errors.New("the timer fails")
					}
					return nil
				})
				return func(r streams.Record[string, string]) error {
					timers.Set(r.Key, c.Now().Add(100*time.Millisecond))
					return nil
				}
			}, store).To(out)
		}
		e.produceKeys(keys)
		e.start(define, streams.ExactlyOnce()).awaitError("the timer fails", "remind")

		b := e.start(define, streams.ExactlyOnce())
		reminders := e.output("out")
		reminders.awaitValues(keys)
		b.stop()
		e.Produce(record("out", "end", "end"))
		reminders.until(func() error { return expect(reminders.latest["end"] != "", "the output has not been read to its end") })

		want := []string{"end"}
		for i := range keys {
			want = append(want, fmt.Sprint("key", i))
		}
		got := reminders.awaitValues(0)
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			t.Errorf("the output is %q, want each key once", got)
		}
	})
}
