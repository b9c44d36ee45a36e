package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
)

// startScriptWorker starts a worker like dev's on the script's cluster, and sets $MOLDAU_CONNECT_URL.
func startScriptWorker(ts *testscript.TestScript, _ bool, _ []string) {
	settings := devWorkerSettings([]string{ts.Getenv(brokersEnv)})
	settings["offset.flush.interval.ms"] = "50"
	env, err := worker.NewEnvironment((&Program{Version: "1.2.3"}).workerOptions(settings, slog.New(slog.DiscardHandler)))
	ts.Check(err)
	l, err := net.Listen("tcp", devAddress(0))
	ts.Check(err)
	s, err := service.Start(env, service.Listener{Listener: l})
	ts.Check(err)
	ts.Defer(func() { _ = s.Stop() })
	ts.Setenv(connectURLEnv, s.URLs()[0])
}

// startCannedWorker stands in for a worker that needs a database. It responds with the file that is named
// after the last part of the path, and appends each request with a body to the file "requests".
func startCannedWorker(ts *testscript.TestScript, _ bool, _ []string) {
	dir := ts.MkAbs(".")
	var requests []byte
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			requests = fmt.Appendf(requests, "%s %s\n", r.URL.Path, bytes.TrimSpace(body))
		}
		response, err := os.ReadFile(filepath.Join(dir, path.Base(r.URL.Path)))
		if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "requests"), requests, 0o644)); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
		_, _ = w.Write(response)
	}))
	ts.Defer(server.Close)
	ts.Setenv(connectURLEnv, server.URL)
}

func TestStatusShowsProgressAndFailures(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	task := func(id int, state store.State, trace string, progress *store.Progress) taskStatus {
		return taskStatus{rest.TaskStatus{ID: id, State: rest.State{State: state, WorkerID: "w:1", Trace: trace}}, progress}
	}
	var out bytes.Buffer
	err := printStatuses(&out, []connectorStatus{{
		rest.ConnectorStatus{Name: "c", Connector: rest.State{State: store.StateRunning, WorkerID: "w:1"}},
		[]taskStatus{
			task(0, store.StateRunning, "", &store.Progress{Records: 5, FailedRecords: 1, LastProgress: 910_000, Stalled: true, Waiting: "disk full",
				Failures: 2, LastFailure: "no \x1b[2J route", LastFailureAt: 880_000}),
			task(1, store.StateFailed, "not JSON", &store.Progress{Failures: 1, LastFailure: "not JSON", RestartAt: 1_030_000}),
			task(2, store.StateFailed, "x.Outer: one\n\tat x.A.b(A.java:1)\nCaused by: x.Inner: two\n\t... 3 more\n", nil),
		},
	}}, now)
	const want = `CONNECTOR  TASK  STATE              WORKER  RECORDS  SKIPPED  LAST PROGRESS  FAILURES
c          -     RUNNING            w:1     -        -        -              -
c          0     RUNNING (stalled)  w:1     5        1        1m30s ago      2
c          1     FAILED             w:1     0        0        never          1
c          2     FAILED             w:1     -        -        -              -

c task 0 last failed 2m00s ago: no \x1b[2J route
c task 0 is waiting: disk full
c task 1 has failed: not JSON
c task 1 restarts in 30s
c task 2 has failed: x.Outer: one
  Caused by: x.Inner: two
`
	if err != nil || out.String() != want {
		t.Errorf("got %v and\n%s\nwant\n%s", err, &out, want)
	}
}

func TestConnectorOffsetsAreReadAsShown(t *testing.T) {
	for _, text := range []string{`orders:12=9007199254740993`, `{"a=b":"<c>=}"}={"n":9007199254740993,"x":1.5}`, `{"p":1}=null`} {
		o, ok := parseConnectorOffset(text)
		if partition, offset := offsetTexts(o); !ok || partition+"="+offset != text {
			t.Errorf("%s is read as %s=%s, %t", text, partition, offset, ok)
		}
	}
	for _, text := range []string{``, `orders=1`, `orders:0=-1`, `orders:4294967296=1`, `{"p":1}`, `{"p":1}=`, `{"p":1}=5`, `{"p":1}={} x`} {
		if o, ok := parseConnectorOffset(text); ok {
			t.Errorf("%s is read as %v", text, o)
		}
	}
}

func TestConnectClientAndOtherServers(t *testing.T) {
	var conflicts atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); strings.Split(r.URL.Path, "/")[1] {
		case "rebalancing":
			if conflicts.Add(1) == 1 {
				http.Error(w, `{"error_code": 409, "message": "a rebalance is expected"}`, http.StatusConflict)
			}
		case "guarded":
			if password != "sesame" {
				http.Error(w, "who?", http.StatusUnauthorized)
			}
		case "moved":
			http.Redirect(w, r, "/page/connectors/c", http.StatusFound)
		case "page":
			fmt.Fprint(w, "<html>")
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	closed := httptest.NewServer(nil)
	closed.Close()
	at := server.Listener.Addr().String()
	for args, want := range map[string]string{
		"rm c --url " + at + "/rebalancing/":              "deleted",
		"rm c --url http://me:sesame@" + at + "/guarded":  "deleted",
		"rm c --url http://me:sesame2@" + at + "/guarded": "responded 401 Unauthorized; check the user",
		"rm c --url " + at + "/moved":                     "responded 302 Found",
		"ls --url " + at + "/page":                        "did not respond as a Connect worker does",
		"rm c --if-exists --url " + at:                    "responded 404 Not Found; check that --url names a Connect worker",
		"ls --url ftp://me:sesame@" + at:                  "is not a worker's URL",
		"ls --url " + closed.URL:                          "nothing listens at " + closed.URL,
	} {
		var out bytes.Buffer
		status := (&Program{Stdout: &out, Stderr: &out}).Main(t.Context(), strings.Fields("connect "+args))
		if (status == 0) != (want == "deleted") || !strings.Contains(out.String(), want) || strings.Contains(out.String(), "sesame") {
			t.Errorf("%s: status %d, want %q and no password in:\n%s", args, status, want, &out)
		}
	}
}
