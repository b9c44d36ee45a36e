package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/connectcmd"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/worker"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

// serveWorker runs a worker until the test ends or calls stop.
func serveWorker(t *testing.T, settings map[string]string) (url string, stop func()) {
	t.Helper()
	env, err := worker.NewEnvironment(worker.Options{
		Settings: settings,
		Plugins:  BuiltinConnectors(),
		Version:  scriptVersion,
		Logger:   slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	testclient.Must(t, err)
	l, err := sockets.Listen("tcp", remote.DevAddress(0))
	testclient.Must(t, err)
	running, err := service.Start(env, service.Listener{Listener: l})
	testclient.Must(t, err)
	stop = sync.OnceFunc(func() {
		if err := running.Stop(); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return running.URLs()[0], stop
}

// startScriptWorker starts a worker like dev's on the script's cluster, and sets $MOLDAU_CONNECT_URL.
func startScriptWorker(ts *testscript.TestScript, _ bool, _ []string) {
	settings := connectcmd.DevWorkerSettings([]string{ts.Getenv(remote.BrokersEnv)})
	settings["offset.flush.interval.ms"] = "50"
	settings["table.warehouse"], settings["table.commit.interval.ms"] = ts.MkAbs("tables"), "100"
	if url := ts.Getenv(remote.RegistryURLEnv); url != "" {
		settings["table.converter.schema.registry.url"] = url
	}
	url, _ := serveWorker(scriptOf(ts).t, settings)
	export(ts, remote.ConnectURLEnv, url)
}

// startCannedWorker stands in for a worker that needs a database. It responds with the file that is named
// after the last part of the path, and appends each request with a body to the file "requests".
func startCannedWorker(ts *testscript.TestScript, _ bool, _ []string) {
	dir := ts.MkAbs(".")
	var requests []byte
	var mu sync.Mutex
	server := virtual.Server(scriptOf(ts).t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
	export(ts, remote.ConnectURLEnv, server.URL)
}

func TestConnectClientAndOtherServers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var conflicts atomic.Int32
		server := virtual.Server(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
		closed := virtual.Server(t, nil)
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
	})
}
