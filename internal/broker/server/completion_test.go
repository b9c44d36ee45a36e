package server

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func startCompleting(t *testing.T, serve func(*Exchange), completed func(Completion)) *harness {
	h := startWith(t, DefaultConfig(), Deps{Handler: &testHandler{serve}, Completed: completed}, slog.LevelInfo)
	l := newMemListener()
	go h.srv.Serve(l, "MEM")
	h.dial = l.dial
	return h
}

func TestEveryRequestCompletesOnce(t *testing.T) {
	const took = 3 * time.Second
	for _, c := range []struct {
		name          string
		finish        func(*Exchange)
		responseBytes int
		closed        bool
	}{
		{name: "response", finish: echo, responseBytes: len("lengcorrbody")},
		{name: "no response", finish: (*Exchange).NoReply},
		{name: "closed by the handler", finish: func(x *Exchange) { x.Close(errors.New("no")) }, closed: true},
		{name: "response that cannot be encoded", finish: func(x *Exchange) { x.ReplyBody(nil, nil) }, closed: true},
		{name: "closed before the response", finish: func(x *Exchange) { x.Conn.close(io.EOF); echo(x) }, closed: true},
	} {
		for _, later := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				completions := make(chan Completion, 2)
				finish := func(x *Exchange) { time.Sleep(took); c.finish(x) }
				h := startCompleting(t, func(x *Exchange) {
					x.Conn.SetSoftware("kgo", "1.2")
					if !later {
						finish(x)
						return
					}
					x.Defer()
					go finish(x)
				}, func(c Completion) { completions <- c })
				nc := h.dial()
				go io.Copy(io.Discard, nc)
				time.Sleep(time.Second)
				frame := request(keyFetch, 7, 1, "body")
				mustWrite(t, nc, frame)
				got := <-completions
				synctest.Wait() // the hook runs before the connection takes the response
				nc.Close()
				h.stop()
				want := Completion{
					Key: keyFetch, Version: 7, Identity: got.Identity,
					RequestBytes: len(frame), ResponseBytes: c.responseBytes, Duration: took, Closed: c.closed,
				}
				if got != want || len(completions) > 0 {
					t.Errorf("%s, later %v: %+v and %d more, want %+v", c.name, later, got, len(completions), want)
				}
				if want := (Identity{ids.Anonymous, "MEM", "kgo", "1.2"}); *got.Identity != want {
					t.Errorf("identity %+v, want %+v", *got.Identity, want)
				}
			})
		}
	}
}

func TestCompletionDoesNotAllocate(t *testing.T) {
	calls := 0
	x := &Exchange{Conn: &Conn{srv: &Server{completed: func(Completion) { calls++ }}}}
	if n := testing.AllocsPerRun(100, func() { x.complete(false) }); n != 0 || calls == 0 {
		t.Errorf("%v allocations per request, in %d calls", n, calls)
	}
}

func TestConnectionsAreCountedByIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), func(x *Exchange) {
			x.Conn.SetSoftware(string(x.Body), "1")
			echo(x)
		})
		defer h.stop()
		h.dial()
		for _, name := range []string{"a", "b", "a", "closed"} {
			nc := h.dial()
			mustWrite(t, nc, request(keyMetadata, 1, 1, name))
			wantAnswer(t, nc, 1, name)
			if name == "closed" {
				nc.Close()
			}
		}
		synctest.Wait()
		want := map[Identity]int{
			{ids.Anonymous, "MEM", "", ""}:   1,
			{ids.Anonymous, "MEM", "a", "1"}: 2,
			{ids.Anonymous, "MEM", "b", "1"}: 1,
		}
		if got := h.srv.Connections(); !maps.Equal(got, want) {
			t.Errorf("connections %v, want %v", got, want)
		}
	})
}
