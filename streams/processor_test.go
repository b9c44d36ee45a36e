package streams_test

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

var pending = streams.NewKeyValueStore("pending", streams.String, streams.String)

// batches collects the values of each key, and emits them together once a minute.
func batches(c *streams.Context[string, string]) streams.Processor[string, string] {
	store := pending.In(c)
	c.Every(time.Minute, streams.WallClock, func(time.Time) error {
		for key, values := range store.All() {
			c.Emit(key, values)
			store.Delete(key)
		}
		return nil
	})
	return func(r streams.Record[string, string]) error {
		values, _ := store.Get(r.Key)
		store.Put(r.Key, values+r.Value)
		return nil
	}
}

func TestWallClockPunctuator(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.ProcessValues(streams.From(b, lines), "batches", batches, pending).To(items)
	})
	in, out := streamstest.Input(d, lines), streamstest.Output(d, items)
	in.Send("b", "1")
	in.Send("a", "2")
	d.Restart()
	in.Send("b", "3")
	if d.Advance(59 * time.Second); len(out.Read()) > 0 {
		t.Fatal("the punctuator ran early")
	}
	d.Advance(time.Second)
	if got := out.Read(); len(got) != 2 || got[0].Value != "2" || got[1].Value != "13" || !got[1].Time.Equal(d.Now()) {
		t.Errorf("got %+v, want 2 and 13 at %v", got, d.Now())
	}
	if d.Advance(time.Hour); len(out.Read()) > 0 {
		t.Error("deleted keys came again")
	}
}

func keysOf(seq iter.Seq2[string, string]) (keys string) {
	for key := range seq {
		keys += "[" + key + "]"
	}
	return keys
}

func TestProcessorsShareAStoreAndScanIt(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.Process(streams.From(b, lines), "writer", batches, pending)
		streams.Process(streams.From(b, rawOrders), "reader", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			store := pending.In(c)
			return func(streams.Record[string, string]) error {
				c.Emit("", keysOf(store.All()))
				c.Emit("", keysOf(store.Range("a", "b")))
				c.Emit("", keysOf(store.Prefix("b")))
				return nil
			}
		}, pending).To(items)
	})
	for _, key := range []string{"c", "b\xff", "b", "ab", "a", ""} {
		streamstest.Input(d, lines).Send(key, "")
	}
	streamstest.Input(d, rawOrders).Send("", "")
	want := []string{"[][a][ab][b][b\xff][c]", "[a][ab]", "[b][b\xff]"}
	if got := streamstest.Output(d, items).Values(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHeadersFollowTheirRecord(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		s := streams.From(b, lines)
		streams.Process(s, "stamp", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			return func(r streams.Record[string, string]) error {
				topic, offset := c.Source()
				r.Headers = append(r.Headers, streams.Header{Key: "from", Value: fmt.Append(nil, topic, offset)})
				c.Forward(r)
				return nil
			}
		}).ToTable("last").Stream().To(items)
		s.To(rawOrders)
	}, streamstest.CommitEvery(1))
	streamstest.Input(d, lines).SendRecord(streams.Record[string, string]{Headers: []streams.Header{{Key: "trace"}}})
	if got := headersOf(streamstest.Output(d, items).Read()[0]); len(got) != 2 || got["from"] != "lines0" {
		t.Errorf("the stamped record has headers %v", got)
	}
	if got := headersOf(streamstest.Output(d, rawOrders).Read()[0]); len(got) != 1 {
		t.Errorf("its sibling has headers %v", got)
	}
}

func TestFailingPunctuatorStops(t *testing.T) {
	d := streamstest.New(t, func(b *streams.Builder) {
		streams.Process(streams.From(b, lines), "timer", func(c *streams.Context[string, string]) streams.Processor[string, string] {
			c.Every(time.Second, streams.StreamTime, func(time.Time) error { return errRefused })
			return pass(c)
		})
	})
	err := streamstest.Input(d, lines).Try(streams.Record[string, string]{})
	if !errors.Is(err, errRefused) || !strings.Contains(err.Error(), `node "timer" failed in partition 0, outside of any record`) {
		t.Errorf("got %v", err)
	}
}

// fatalRecorder turns the driver's Fatalf into a panic with the message.
type fatalRecorder struct{ testing.TB }

func (fatalRecorder) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestMistakesInOpen(t *testing.T) {
	type context = *streams.Context[string, string]
	for want, open := range map[string]func(context){
		`it uses store "pending", which is not among`: func(c context) { pending.In(c) },
		"cannot emit before":                          func(c context) { c.Emit("", "") },
		"the interval of a punctuator is 0s":          func(c context) { c.Every(0, streams.WallClock, nil) },
		"returned no processor":                       func(context) {},
	} {
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); !strings.Contains(got, want) || !strings.Contains(got, `node "p"`) {
					t.Errorf("got %s, want %s", got, want)
				}
			}()
			streamstest.New(fatalRecorder{t}, func(b *streams.Builder) {
				b.OnError(streams.Skip())
				streams.Process(streams.From(b, lines), "p", func(c context) streams.Processor[string, string] { open(c); return nil })
			})
		}()
	}
}
