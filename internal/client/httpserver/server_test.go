package httpserver

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/test/harness/virtual"
)

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func start(t *testing.T, h http.Handler, cfg Config) *Server {
	t.Helper()
	cfg.Logger = slog.New(slog.DiscardHandler)
	s, err := Start(listen(t), h, cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop(context.Background()) })
	return s
}

func do(t *testing.T, client *http.Client, req *http.Request) (int, string) {
	t.Helper()
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, strings.TrimSpace(string(body))
}

func request(method, url, body string) *http.Request {
	req, _ := http.NewRequest(method, url, strings.NewReader(body))
	return req
}

var hello = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "hello") })

func TestStopLetsRequestsFinish(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		entered, stopping := make(chan struct{}), make(chan struct{})
		s := start(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			close(entered)
			<-stopping
			if r.Context().Err() == nil {
				io.WriteString(w, "finished")
			}
		}), Config{})
		s.http.RegisterOnShutdown(func() { close(stopping) })
		stopped := make(chan error)
		go func() { <-entered; stopped <- s.Stop(context.Background()) }()
		if _, body := do(t, http.DefaultClient, request("GET", s.URL(), "")); body != "finished" {
			t.Errorf("got %q", body)
		}
		if err := <-stopped; err != nil {
			t.Error(err)
		}
		s.http = new(http.Server) // the cleanup must not run the shutdown hook again
	})
}

func TestBodyLimit(t *testing.T) {
	w := httptest.NewRecorder()
	req := request("POST", "/", "")
	req.ContentLength = BodyBytesMax + 1
	withDefaults(hello).ServeHTTP(w, req)
	if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "the limit is 16777216") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestRealTLS(t *testing.T) {
	reference := httptest.NewTLSServer(hello) // only for its certificate
	defer reference.Close()
	cert := reference.TLS.Certificates[0]
	key, _ := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	cfg := Config{CertFile: filepath.Join(t.TempDir(), "cert.pem"), KeyFile: filepath.Join(t.TempDir(), "key.pem")}
	os.WriteFile(cfg.CertFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Certificate[0]}), 0o600)
	os.WriteFile(cfg.KeyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)

	s := start(t, hello, cfg)
	if _, body := do(t, reference.Client(), request("GET", s.URL(), "")); body != "hello" || !strings.HasPrefix(s.URL(), "https://") {
		t.Errorf("%s: got %q", s.URL(), body)
	}
	old := &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}
	if conn, err := tls.Dial("tcp", strings.TrimPrefix(s.URL(), "https://"), old); err == nil {
		conn.Close()
		t.Error("TLS 1.1 was accepted")
	}
	for want, bad := range map[string]Config{"set both": {CertFile: cfg.CertFile}, "must be PEM": {CertFile: cfg.KeyFile, KeyFile: cfg.CertFile}} {
		if _, err := Start(listen(t), hello, bad); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestSameSite(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := start(t, SameSite(hello, []string{"connect.example"}, "hosts"), Config{})
		for _, tt := range []struct {
			method, host, header, value string
			want                        int
		}{
			{"POST", "", "Accept", "*/*", 200},
			{"POST", "localhost:1", "Sec-Fetch-Site", "same-origin", 200},
			{"POST", "[::1]", "Accept", "*/*", 200},
			{"GET", "Connect.Example:8083", "Accept", "*/*", 200},
			{"POST", "", "Sec-Fetch-Site", "cross-site", 403},
			{"PUT", "", "Origin", "http://other.example", 403},
			{"GET", "rebound.example:8083", "Sec-Fetch-Site", "same-origin", 403},
		} {
			req := request(tt.method, s.URL(), "")
			req.Host = tt.host
			req.Header.Set(tt.header, tt.value)
			if got, body := do(t, http.DefaultClient, req); got != tt.want {
				t.Errorf("%+v: got %d %s", tt, got, body)
			}
		}
	})
}

func TestAPIErrorsHaveOneShape(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		mux := http.NewServeMux()
		type input struct {
			N int `query:"n"`
		}
		huma.Get(NewAPI(mux, "test", "1"), "/x", func(context.Context, *input) (*struct{}, error) {
			return nil, &Error{Code: 409, Message: "taken"}
		})
		s := start(t, mux, Config{})
		for path, want := range map[string]string{"/x": `{"error_code":409,"message":"taken"}`, "/x?n=a": `{"error_code":422,"message":"validation failed: invalid integer in query.n"}`} {
			if _, body := do(t, http.DefaultClient, request("GET", s.URL()+path, "")); !strings.HasPrefix(body, want) {
				t.Errorf("%s: got %s, want %s", path, body, want)
			}
		}
	})
}

func TestAPIErrorsNameFewCauses(t *testing.T) {
	causes := make([]error, 1000)
	for i := range causes {
		causes[i] = &huma.ErrorDetail{Message: "wrong", Location: "body"}
	}
	if got := huma.NewError(422, "validation failed", causes...).Error(); strings.Count(got, "wrong") != 10 || !strings.HasSuffix(got, "and 990 more") {
		t.Errorf("%.300s", got)
	}
}

func TestListenNextSkipsABusyPort(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		busy := listen(t)
		defer busy.Close()
		port := busy.Addr().(*net.TCPAddr).Port
		l, err := ListenNext("127.0.0.1", port)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if got := l.Addr().(*net.TCPAddr).Port; got <= port {
			t.Errorf("got port %d, want one above %d", got, port)
		}
	})
}
