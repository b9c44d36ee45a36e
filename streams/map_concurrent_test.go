package streams_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/streamstest"
)

func slowMap(limit int, fn func(context.Context, string, string) (string, error)) func(*streams.Builder) {
	return func(b *streams.Builder) { streams.MapConcurrent(streams.From(b, lines), "slow", limit, fn).To(items) }
}

func TestMapConcurrentKeepsOrderAndLimit(t *testing.T) {
	const limit = 4
	var (
		mu      sync.Mutex
		running = map[string]bool{}
		last    = map[string]string{}
		full    = make(chan struct{}) // no call returns before limit calls run at once
		once    sync.Once
	)
	d := streamstest.New(t, slowMap(limit, func(_ context.Context, key, value string) (string, error) {
		mu.Lock()
		if running[key] || value < last[key] || len(running) == limit {
			t.Errorf("call %s of key %s started after %s, with %v running", value, key, last[key], running)
		}
		if running[key], last[key] = true, value; len(running) == limit {
			once.Do(func() { close(full) })
		}
		mu.Unlock()
		<-full
		runtime.Gosched()
		mu.Lock()
		defer mu.Unlock()
		delete(running, key)
		return value, nil
	}), streamstest.CommitEvery(1000))

	var want []string
	for i := range 300 {
		want = append(want, fmt.Sprintf("%03d", i))
		streamstest.Input(d, lines).Send(fmt.Sprint(i/2%6), want[i])
	}
	streamstest.Input(d, lines).Delete("0")
	d.Commit()
	out := streamstest.Output(d, items)
	if got := out.Values(); !slices.Equal(got, want) {
		t.Errorf("got %v, want the order of the input", got)
	}
	if _, ok := streamstest.Latest(out)["0"]; ok {
		t.Error("the tombstone was lost, or overtook a call")
	}
}

func TestMapConcurrentBlamesTheRecordThatFailed(t *testing.T) {
	for _, fail := range []func() error{func() error { return errRefused }, func() error { panic(errRefused) }} {
		release := make(chan struct{})
		d := streamstest.New(t, slowMap(4, func(_ context.Context, key, _ string) (string, error) {
			switch key {
			case "bad":
				<-release
				return "", fail()
			case "last":
				close(release)
			}
			return key, nil
		}), streamstest.CommitEvery(3))
		in := streamstest.Input(d, lines)
		in.Send("first", "")
		in.Send("bad", "")
		failed, ok := errors.AsType[*streams.RecordError](in.Try(streams.Record[string, string]{Key: "last"}))
		if !ok || failed.Offset != 1 || failed.Node != "slow" || !errors.Is(failed, errRefused) {
			t.Errorf("got %v, want the error of offset 1", failed)
		}
	}
}
