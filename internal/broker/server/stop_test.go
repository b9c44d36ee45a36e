package server

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// Stop lets requests in progress end, wakes those that wait, and closes the rest.
func TestStopFinishesWhatIsInProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), func(x *Exchange) {
			switch x.Key {
			case keyProduce:
				x.Defer()
				time.AfterFunc(time.Second, func() { echo(x) })
			case keyFetch:
				body := string(x.Body)
				<-x.Park()
				x.ReplyBody(append(x.Buffer(), body...), nil)
			default:
				time.Sleep(time.Second)
				echo(x)
			}
		})
		idle, half, produce, fetch, metadata := h.dial(), h.dial(), h.dial(), h.dial(), h.dial()
		mustWrite(t, half, request(keyProduce, 1, 1, "half")[:15])
		mustWrite(t, produce, append(request(keyProduce, 1, 1, "a"), request(keyProduce, 1, 2, "b")...))
		mustWrite(t, fetch, request(keyFetch, 1, 3, "c"))
		mustWrite(t, metadata, append(request(keyMetadata, 1, 4, "d"), request(keyMetadata, 1, 5, "never served")...))
		synctest.Wait()
		begin := time.Now()
		stopped := make(chan struct{})
		go func() {
			h.stop()
			close(stopped)
		}()
		wantAnswer(t, fetch, 3, "c")
		if d := time.Since(begin); d != 0 {
			t.Errorf("the waiting Fetch was answered after %v", d)
		}
		done := make(chan struct{})
		go func() {
			wantAnswer(t, produce, 1, "a")
			wantAnswer(t, produce, 2, "b")
			close(done)
		}()
		wantAnswer(t, metadata, 4, "d")
		<-done
		<-stopped
		for i, nc := range []net.Conn{idle, half, produce, fetch, metadata} {
			if _, err := nc.Read(make([]byte, 1)); err == nil {
				t.Errorf("connection %d is open", i)
			}
		}
		if lines := h.log.lines(); lines[0] != "" {
			t.Errorf("log: %q", lines)
		}
	})
}

// Stop does not wait longer than it may.
func TestStopIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stuck *Exchange
		h := startMem(t, DefaultConfig(), func(x *Exchange) {
			x.Defer()
			stuck = x
		})
		nc := h.dial()
		mustWrite(t, nc, request(keyProduce, 1, 1, "a"))
		synctest.Wait()
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		begin := time.Now()
		if err := h.srv.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Stop: %v", err)
		}
		if d := time.Since(begin); d != 3*time.Second {
			t.Errorf("Stop took %v", d)
		}
		echo(stuck) // an answer after the end is dropped
		synctest.Wait()
		if s := h.srv.Stats(); s.MemoryBytes != 0 || s.Connections != 0 {
			t.Errorf("left: %+v", s)
		}
	})
}

// A peer that does not take its answer holds up a stop for a while, which succeeds all the same.
func TestStopWaitsForNoSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), echo)
		nc := h.dial()
		mustWrite(t, nc, request(keyFetch, 1, 1, "a"))
		synctest.Wait()
		begin := time.Now()
		h.stop()
		if d := time.Since(begin); d != drainTimeout {
			t.Errorf("Stop took %v", d)
		}
	})
}

// hanging is a connection whose Close waits, as one does for a sendfile of a file on a disk that does not answer.
type hanging struct {
	net.Conn
	until <-chan struct{}
}

func (c hanging) Close() error {
	<-c.until
	return c.Conn.Close()
}

// A connection that cannot be closed holds up neither the closing of others nor a stop.
func TestCloseThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, until := newMemListener(), make(chan struct{})
		h := start(t, DefaultConfig(), func(x *Exchange) { <-until; echo(x) }, slog.LevelInfo)
		go h.srv.Serve(l, "MEM")
		_, stuck := net.Pipe()
		l.conns <- hanging{stuck, until}
		time.Sleep(time.Minute)
		idle := l.dial()
		time.Sleep(DefaultConfig().IdleMax + time.Minute)
		synctest.Wait()
		idle.SetReadDeadline(time.Now())
		if _, err := idle.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("an idle connection behind one that hangs: %v", err)
		}
		peer, busy := net.Pipe()
		l.conns <- hanging{busy, until}
		mustWrite(t, peer, request(keyProduce, 1, 1, "a"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		begin := time.Now()
		if err := h.srv.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(begin) != time.Second {
			t.Errorf("stopped after %v: %v", time.Since(begin), err)
		}
		close(until)
	})
}

// A peer that asks and ends its side still gets its answers.
func TestRealAnswersAfterTheLastRequest(t *testing.T) {
	h := startTCP(t, DefaultConfig(), func(x *Exchange) {
		x.Defer()
		time.AfterFunc(10*time.Millisecond, func() { echo(x) })
	})
	nc := h.dial().(*net.TCPConn)
	mustWrite(t, nc, append(request(keyProduce, 1, 1, "a"), request(keyProduce, 1, 2, "b")...))
	nc.CloseWrite()
	wantAnswer(t, nc, 1, "a")
	wantAnswer(t, nc, 2, "b")
	nc.Close()
	h.stop()
}

// failingListener fails so often before it accepts.
type failingListener struct {
	*memListener
	failures int
	err      error
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.failures > 0 {
		l.failures--
		return nil, l.err
	}
	return l.memListener.Accept()
}

func TestAcceptBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := startMem(t, DefaultConfig(), echo)
		l := &failingListener{newMemListener(), 20, &net.OpError{Op: "accept", Err: syscall.EMFILE}}
		begin := time.Now()
		go h.srv.Serve(l, "POOR")
		nc := l.dial()
		if d := time.Since(begin); d < 10*time.Second || d > 20*time.Second {
			t.Errorf("accepting again after %v", d)
		}
		lines := h.log.lines()
		if len(lines) > 2*(logLinesMax+1) || !strings.Contains(lines[0], "too many open files") {
			t.Errorf("log: %q", lines)
		}
		nc.Close()
		h.stop()
	})
}

func TestRealConnectionLimits(t *testing.T) {
	for _, c := range []struct {
		name   string
		limits ConnectionsMax
		files  int
	}{
		{"max.connections is", ConnectionsMax{All: 2, PerIP: 100}, 0},
		{"max.connections.per.ip is", ConnectionsMax{All: 100, PerIP: 2}, 0},
		{"the open file limit allows only", ConnectionsMax{All: 100, PerIP: 100}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := DefaultConfig()
			config.ConnectionFilesMax = c.files
			var connected atomic.Int64
			deps := Deps{
				Handler: &testHandler{echo}, ConnectionsMax: func(netip.Addr) ConnectionsMax { return c.limits },
				Connected: func(change int) { connected.Add(int64(change)) },
			}
			h := startWith(t, config, deps, slog.LevelInfo).overTCP()
			ask := func(nc net.Conn) {
				t.Helper()
				mustWrite(t, nc, request(keyMetadata, 1, 1, "x"))
				wantAnswer(t, nc, 1, "x")
			}
			a, b := h.dial(), h.dial()
			ask(a)
			ask(b)
			over := h.dial()
			if _, err := over.Read(make([]byte, 1)); err == nil {
				t.Error("a third connection is served")
			}
			if n := connected.Load(); n != 2 {
				t.Errorf("told of %d connections", n)
			}
			a.Close()
			for h.srv.Stats().Connections == 2 {
				time.Sleep(time.Millisecond)
			}
			again := h.dial()
			ask(again)
			for _, nc := range []net.Conn{b, over, again} {
				nc.Close()
			}
			h.stop()
			if n := connected.Load(); n != 0 {
				t.Errorf("told of %d connections that have ended", n)
			}
			if lines := h.log.lines(); len(lines) != 1 || !strings.Contains(lines[0], c.name+" 2") || !strings.Contains(lines[0], "127.0.0.1") {
				t.Errorf("log: %q", lines)
			}
		})
	}
}

// Clients that use up max.connections do not keep brokers out of the listener that is theirs too.
func TestProtectedListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := DefaultConfig()
		config.ProtectedListener, config.ConnectionFilesMax = "INTERNAL", 4
		limits := ConnectionsMax{All: 2, PerIP: 100}
		h := startWith(t, config, Deps{Handler: &testHandler{echo}, ConnectionsMax: func(netip.Addr) ConnectionsMax { return limits }}, slog.LevelInfo)
		clients, internal := newMemListener(), newMemListener()
		go h.srv.Serve(clients, "CLIENTS")
		go h.srv.Serve(internal, "INTERNAL")
		conns := []net.Conn{clients.dial(), clients.dial()}
		wantClosed(t, clients.dial())
		conns = append(conns, internal.dial(), internal.dial())
		for _, nc := range conns {
			go nc.Write(request(keyMetadata, 1, 1, "x"))
			wantAnswer(t, nc, 1, "x")
		}
		wantClosed(t, internal.dial()) // there are no files for more
		for _, nc := range conns {
			nc.Close()
		}
		h.stop()
	})
}

func TestConfigIsValidated(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"socket.request.max.bytes": func(c *Config) { c.RequestBytesMax = 10 },
		"queued.max.request.bytes": func(c *Config) { c.MemoryBytes = 1 },
	} {
		c := DefaultConfig()
		change(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestListenSaysWhatToDo(t *testing.T) {
	l, err := Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for address, says := range map[string]string{l.Addr().String(): "another process has that port", "256.0.0.1:x": "check the address"} {
		if _, err := Listen(t.Context(), address); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", address, err)
		}
	}
}
