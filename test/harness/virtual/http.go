package virtual

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/moldau/moldau/internal/base/sockets"
)

// Server is httptest.NewServer on the test's network. It is closed when the test ends.
func Server(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	return serve(t, handler, (*httptest.Server).Start)
}

// TLSServer is Server with TLS.
func TLSServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	return serve(t, handler, (*httptest.Server).StartTLS)
}

func serve(t testing.TB, handler http.Handler, start func(*httptest.Server)) *httptest.Server {
	t.Helper()
	s := UnstartedServer(t, handler)
	start(s)
	sockets.ForHTTP(s.Client().Transport.(*http.Transport))
	return s
}

// UnstartedServer is httptest.NewUnstartedServer on the test's network. It is closed when the test
// ends. Its Client dials the real network.
func UnstartedServer(t testing.TB, handler http.Handler) *httptest.Server {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
	t.Cleanup(s.Close)
	return s
}
