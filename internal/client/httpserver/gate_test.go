package httpserver

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"runtime/debug"
	"strings"
	"testing"
)

// It lowers the memory limit, and so does not run in parallel.
func TestGateCountsBodiesAndResponses(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20)) // one user gets 16 MiB
	gate := NewGate().Guard(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusAccepted)
		if r.Method == http.MethodGet {
			_, _ = w.Write(make([]byte, len(r.URL.RawQuery)<<20))
		}
		_, _ = io.Copy(w, r.Body)
	}))
	for _, c := range []struct {
		method, url, body string
		status            int
	}{
		{http.MethodPost, "/", strings.Repeat("x", 2<<20), http.StatusAccepted},
		{http.MethodPost, "/", strings.Repeat("x", 3<<20), http.StatusRequestEntityTooLarge},
		{http.MethodPost, "/", strings.Repeat("{},", 100_000), http.StatusRequestEntityTooLarge},
		{http.MethodGet, "/?1234", "", http.StatusAccepted},
		{http.MethodGet, "/?123456789", "", http.StatusRequestEntityTooLarge},
	} {
		w := httptest.NewRecorder()
		gate.ServeHTTP(w, httptest.NewRequest(c.method, c.url, strings.NewReader(c.body)))
		want := c.body
		if c.status != http.StatusAccepted {
			want = "the limit is 16.0 MiB"
		}
		if w.Code != c.status || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s %s with %d bytes: %d %.200q", c.method, c.url, len(c.body), w.Code, w.Body)
		}
	}
}

type fakeConn struct {
	net.Conn
	host   byte
	closed bool
}

func (c *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.host)} }

func (c *fakeConn) Close() error {
	c.closed = true
	return nil
}

func TestNewConnectionReplacesTheOldestOfTheBusiestAddress(t *testing.T) {
	all := newConnections()
	all.max = 3
	other, working, oldest, newer := &fakeConn{host: 1}, &fakeConn{host: 2}, &fakeConn{host: 2}, &fakeConn{host: 2}
	all.accepted(t.Context(), other)
	defer protectConnection(all.accepted(t.Context(), working))()
	all.accepted(t.Context(), oldest)
	all.accepted(t.Context(), newer)
	all.accepted(t.Context(), &fakeConn{host: 2})
	if other.closed || working.closed || !oldest.closed || newer.closed || all.count != 3 {
		t.Errorf("closed: %v %v %v %v, want only the third; %d wait", other.closed, working.closed, oldest.closed, newer.closed, all.count)
	}
}
