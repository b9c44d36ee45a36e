package web

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/test/harness/virtual"
)

// receiver is the server that a sink sends to.
type receiver struct {
	*httptest.Server
	sync.Mutex
	requests []string // as METHOD URI BODY
	header   http.Header
}

func newReceiver(t *testing.T, respond func(w http.ResponseWriter, body string)) *receiver {
	s := new(receiver)
	s.Server = virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		s.Lock()
		defer s.Unlock()
		s.requests, s.header = append(s.requests, fmt.Sprintf("%s %s %s", r.Method, r.RequestURI, body)), r.Header
		if respond != nil {
			respond(w, string(body))
		}
	}))
	return s
}

func (s *receiver) got() []string { s.Lock(); defer s.Unlock(); return slices.Clone(s.requests) }

func (s *receiver) want(t *testing.T, requests ...string) {
	t.Helper()
	if got := s.got(); !slices.Equal(got, requests) {
		t.Errorf("the server got %q, want %q", got, requests)
	}
}

func connector(plugin connect.Plugin, entries ...string) (connect.Connector, error) {
	raw := map[string]string{}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		raw[name] = value
	}
	cfg, err := plugin.Settings.Parse(raw)
	return connect.Connector{Config: cfg, Logger: slog.New(slog.DiscardHandler), OpenFile: os.OpenFile}, err
}

// checkValidation expects, for entries that are separated by spaces, an error for a setting or none.
func checkValidation(t *testing.T, plugin connect.Plugin, base string, cases map[string]string) {
	for entries, want := range cases {
		c, err := connector(plugin, strings.Split(base+" "+entries, " ")...)
		if err == nil {
			err = plugin.Validate(t.Context(), &c)
		}
		if e, ok := errors.AsType[*connect.SettingError](err); ok && e.Name != want || !ok && (err != nil || want != "") {
			t.Errorf("%s: got %v, want an error for %q", entries, err, want)
		}
	}
}

type testSink struct {
	connect.Sink
	rejected []int64
}

func openSink(t *testing.T, url string, entries ...string) *testSink {
	t.Helper()
	c, err := connector(Sink, append(entries, "http.api.url="+url, "retry.backoff.ms=0")...)
	if err != nil {
		t.Fatal(err)
	}
	s := new(testSink)
	s.Sink, err = Sink.NewSink(t.Context(), &connect.SinkTask{Task: connect.Task{Connector: c}, Reject: func(_ context.Context, r *connect.Record, _ error) error {
		s.rejected = append(s.rejected, r.Origin.Offset)
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func (s *testSink) put(t *testing.T, records []connect.Record, wantRejected ...int64) {
	t.Helper()
	if err := s.Put(t.Context(), records); err != nil || !slices.Equal(s.rejected, wantRejected) {
		t.Fatalf("Put returned %v and rejected %v, want %v", err, s.rejected, wantRejected)
	}
}

func records(values ...any) (records []connect.Record) {
	for i, v := range values {
		records = append(records, connect.Record{Topic: "t", Key: connect.Data{Value: "k"}, Value: connect.Data{Value: v}, Origin: connect.Origin{Offset: int64(i)}})
	}
	return records
}

func TestSinkBodies(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for entries, want := range map[string][]string{
			"request.method=PUT": {"PUT / a", "PUT / b", `PUT / {"n":1}`},
			`batch.max.size=2 batch.separator=\n batch.suffix=.`: {"POST / a\nb.", `POST / {"n":1}.`},
			"batch.max.size=9 batch.max.bytes=10":                {"POST / a,b", `POST / {"n":1}`},
			"batch.max.size=9 batch.max.bytes=11":                {`POST / a,b,{"n":1}`},
			"batch.max.size=9 request.body.format=json":          {`POST / ["a","Yg==",{"n":1}]`},
			"batch.json.as.array=false request.body.format=json": {`POST / "a"`, `POST / "Yg=="`, `POST / {"n":1}`},
		} {
			server := newReceiver(t, nil)
			openSink(t, server.URL, strings.Fields(entries)...).put(t, records("a", []byte("b"), nil, map[string]any{"n": int64(1)}))
			server.want(t, want...)
		}
	})
}

func TestSinkURLs(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := newReceiver(t, func(w http.ResponseWriter, body string) {
			if body == "" {
				w.WriteHeader(http.StatusNotFound)
			}
		})
		rs := records("0", "1", "2", "3", "4", "5", nil, "7")
		for i, key := range []any{"../a b?c=d&e#é%", "..", "", nil, int64(4), int64(4), int64(4), "k"} {
			rs[i].Key.Value = key
		}
		rs[7].Topic = "${key}/"
		openSink(t, server.URL+"/${topic}/${key}?id=${key}", "batch.max.size=9", "behavior.on.null.values=delete").put(t, rs, 1, 2, 3)
		const escaped = "..%2Fa%20b%3Fc%3Dd%26e%23%C3%A9%25"
		server.want(t, "POST /t/"+escaped+"?id="+escaped+" 0", "POST /t/4?id=4 4,5", "DELETE /t/4?id=4 ", "POST /%24%7Bkey%7D%2F/k?id=k 7")
	})
}

func TestSinkStatuses(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for status, want := range map[int]string{
			200: "sent", 204: "sent", 408: "retried", 429: "retried", 500: "retried", 503: "retried",
			400: "rejected", 409: "rejected", 413: "rejected", 422: "rejected", 401: "failed", 403: "failed", 404: "failed", 405: "failed", 415: "failed",
		} {
			server := newReceiver(t, func(w http.ResponseWriter, _ string) { w.WriteHeader(status) })
			s := openSink(t, server.URL, "max.retries=2")
			err, got := s.Put(t.Context(), records("a")), "sent"
			switch {
			case connect.IsRetriable(err) && len(server.got()) == 3:
				got = "retried"
			case err != nil:
				got = "failed"
			case len(s.rejected) > 0:
				got = "rejected"
			}
			if got != want {
				t.Errorf("with status %d the record was %s (%v), want %s", status, got, err, want)
			}
		}
	})
}

func TestSinkFindsTheBadRecordOfABatch(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := newReceiver(t, func(w http.ResponseWriter, body string) {
			if strings.Contains(body, "x") {
				w.WriteHeader(http.StatusBadRequest)
			}
		})
		openSink(t, server.URL, "batch.max.size=4").put(t, records("a", "b", "x", "c", "d"), 2)
		server.want(t, "POST / a,b,x,c", "POST / a,b", "POST / x,c", "POST / x", "POST / c,d")
	})
}

func TestSinkResumesWhereItFailed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		failures := 1
		server := newReceiver(t, func(w http.ResponseWriter, body string) {
			if body == "b" && failures > 0 {
				failures--
				panic(http.ErrAbortHandler)
			}
		})
		s, rs := openSink(t, server.URL, "max.retries=0", "behavior.on.null.values=fail"), records("a", nil, "b", "c")
		if err := s.Put(t.Context(), rs); !connect.IsRetriable(err) {
			t.Fatalf("got %v, want a retriable error", err)
		}
		s.put(t, rs, 1)
		server.want(t, "POST / a", "POST / b", "POST / b", "POST / c")
	})
}

func TestSinkObeysRetryAfter(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, value := range []string{"3600", "Fri, 01 Jan 2100 00:00:00 GMT"} {
			server := newReceiver(t, func(w http.ResponseWriter, _ string) {
				w.Header().Set("Retry-After", value)
				w.WriteHeader(http.StatusTooManyRequests)
			})
			s := openSink(t, server.URL)
			for range 2 {
				if err := s.Put(t.Context(), records("a")); !connect.IsRetriable(err) {
					t.Errorf("got %v, want a retriable error", err)
				}
			}
			server.want(t, "POST / a")
		}
	})
}

func TestSinkFollowsNoRedirect(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		elsewhere := newReceiver(t, nil)
		for _, status := range []int{301, 302, 303, 307, 308} {
			server := newReceiver(t, func(w http.ResponseWriter, _ string) {
				w.Header().Set("Location", elsewhere.URL)
				w.WriteHeader(status)
			})
			if err := openSink(t, server.URL).Put(t.Context(), records("a")); err == nil || !strings.Contains(err.Error(), "redirects are not followed") {
				t.Errorf("status %d: got %v", status, err)
			}
		}
		elsewhere.want(t)
	})
}

func TestSinkCredentials(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := newReceiver(t, func(w http.ResponseWriter, _ string) {
			http.Error(w, "unknown: hidden-key hidden-token", http.StatusUnauthorized)
		})
		s := openSink(t, server.URL+"/hidden-path", "headers=X-Key: hidden-key | content-type:text/csv", "auth.type=bearer", "bearer.token=hidden-token")
		if err := s.Put(t.Context(), records("a")); err == nil || strings.Contains(err.Error(), "hidden") || !strings.Contains(err.Error(), "unknown") {
			t.Errorf("got %v, want the response without the secrets", err)
		}
		if h := server.header; h.Get("X-Key") != "hidden-key" || h.Get("Content-Type") != "text/csv" || h.Get("Authorization") != "Bearer hidden-token" {
			t.Errorf("the headers are %v", h)
		}
		_ = openSink(t, server.URL, "auth.type=BASIC", "connection.user=ann", "connection.password=pw").Put(t.Context(), records("a"))
		if got := server.header.Get("Authorization"); got != "Basic YW5uOnB3" {
			t.Errorf("Authorization is %q", got)
		}
	})
}

func TestSinkStopsReadingAnEndlessResponse(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := newReceiver(t, func(w http.ResponseWriter, _ string) {
			for sent := 0; sent < 256<<20; sent += 1 << 16 {
				if _, err := w.Write(make([]byte, 1<<16)); err != nil {
					return
				}
			}
			t.Error("the sink read 256 MiB")
		})
		openSink(t, server.URL).put(t, records("a"))
	})
}

func TestSinkVerifiesCertificates(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := virtual.UnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
		server.StartTLS()
		if err := openSink(t, server.URL, "max.retries=0").Put(t.Context(), records("a")); err == nil || !strings.Contains(err.Error(), "certificate") {
			t.Errorf("an unknown certificate gave %v", err)
		}
		openSink(t, server.URL, trustSetting+"="+writePEM(t, "CERTIFICATE", server.Certificate().Raw)).put(t, records("a"))
	})
}

func writePEM(t *testing.T, kind string, der []byte) string {
	path := filepath.Join(t.TempDir(), "file.pem")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The sink's validation sends no request.
func TestSinkValidate(t *testing.T) {
	const url = "http.api.url"
	checkValidation(t, Sink, url+"=http://localhost/", map[string]string{
		"behavior.on.error=FAIL confluent.license= reporter.result.topic.name= retry.on.status.codes=401,500-502": "",

		url + "=localhost/x":                              url,
		url + "=http://${key}/":                           url,
		url + "=http://localhost${key}":                   url,
		url + "=http://localhost/${field}":                url,
		url + "=http://localhost/é/${key}":                url,
		url + "=http://u:p@localhost/":                    url,
		"behavior.on.null.values=delete":                  url,
		"ssl.enabled=true":                                url,
		"headers=A:b\r\nC:d":                              "headers",
		"headers=A:${key}":                                "headers",
		"headers=Content-Length:1":                        "headers",
		"auth.type=OAUTH2":                                "auth.type",
		"auth.type=BEARER":                                "auth.type",
		"connection.user=ann":                             "auth.type",
		"batch.max.size=2 batch.separator=\n":             "batch.separator",
		"retry.on.status.codes=200-":                      "retry.on.status.codes",
		"regex.patterns=a":                                "regex.patterns",
		"behavior.on.error=log":                           "behavior.on.error",
		"reporter.result.topic.name=out topics.regex=o.*": "reporter.result.topic.name",
		"reporter.error.topic.name=in topics=in":          "reporter.error.topic.name",
		"https.ssl.keystore.location=client.jks":          "https.ssl.keystore.location",
		"request.body.format=json batch.max.size=2 batch.json.as.array=false": "batch.json.as.array",
	})
}

func TestValueOfSeveralLinesIsRejectedInABatchOfLines(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		server := newReceiver(t, nil)
		openSink(t, server.URL, "batch.max.size=5", `batch.separator=\n`).put(t, records("a", "b\n", "c\nd"), 2)
		server.want(t, "POST / a\nb\n")
	})
}
