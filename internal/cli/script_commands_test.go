package cli

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
)

// scriptState is what the commands of one script share. Its zero value is its key.
type scriptState struct{ cluster *embedded.Cluster }

// scriptCommands are those that scripts have besides testscript's own.
var scriptCommands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	// cluster N [NAME=VALUE...] starts N embedded nodes with those settings, and sets $MOLDAU_BROKERS.
	// user=NAME adds a user with the password "secret" and all rights on the cluster resource.
	"cluster": func(ts *testscript.TestScript, _ bool, args []string) {
		nodes, err := strconv.Atoi(args[0])
		ts.Check(err)
		opts := []embedded.Option{embedded.Nodes(nodes)}
		for _, setting := range args[1:] {
			name, value, _ := strings.Cut(setting, "=")
			if name == "user" {
				opts = append(opts, embedded.User(value, "secret"), embedded.Allow(value, "cluster", "All"))
				continue
			}
			opts = append(opts, embedded.Config(name, value))
		}
		ts.Value(scriptState{}).(*scriptState).cluster, err = startScriptCluster(ts.Setenv, ts.Defer, opts...)
		ts.Check(err)
	},

	// bucket DIR copies the bucket whose format the tests of package bucket pin.
	"bucket": func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(os.CopyFS(ts.MkAbs(args[0]), os.DirFS("../storage/bucket/testdata/v1")))
	},

	// node DIR starts one embedded node on the data in DIR, and sets $MOLDAU_BROKERS.
	"node": func(ts *testscript.TestScript, _ bool, args []string) {
		_, err := startScriptCluster(ts.Setenv, ts.Defer, embedded.DataDir(ts.MkAbs(args[0])))
		ts.Check(err)
	},

	// disks DIR,DIR... starts one node with those log.dirs in memory, and sets $MOLDAU_BROKERS.
	"disks": func(ts *testscript.TestScript, _ bool, args []string) {
		cluster := &inproc.Cluster[*broker.Broker]{New: broker.NewInProcess, Logger: slog.New(slog.DiscardHandler), Disposable: true}
		cluster.Settings = inproc.Settings("delete.topic.retention.ms", "3600000")
		ts.Defer(func() { cluster.Close() })
		node, err := cluster.Add(1, inproc.Combined)
		ts.Check(err)
		node.Dir = args[0]
		ts.Check(node.Start(context.Background()))
		ts.Setenv(remote.BrokersEnv, node.Addr)
	},

	// registry starts a node with a schema registry, and sets $MOLDAU_BROKERS and $MOLDAU_REGISTRY_URL.
	"registry": func(ts *testscript.TestScript, _ bool, _ []string) {
		cluster, err := startScriptCluster(ts.Setenv, ts.Defer, embedded.SchemaRegistry())
		ts.Check(err)
		ts.Setenv(remote.RegistryURLEnv, cluster.SchemaRegistryURL())
	},

	"connectworker": startScriptWorker,
	"cannedworker":  startCannedWorker,

	"get": scriptGet,

	// stopnode ID stops a node of that cluster.
	"stopnode": func(ts *testscript.TestScript, _ bool, args []string) {
		id, err := strconv.Atoi(args[0])
		ts.Check(err)
		ts.Check(ts.Value(scriptState{}).(*scriptState).cluster.Stop(id))
	},

	// hang leaves a transaction hanging in t-0, on a single broker that does not verify transactions.
	"hang": func(ts *testscript.TestScript, _ bool, _ []string) {
		ts.Check(writeHanging(context.Background(), ts.Getenv(remote.BrokersEnv), 1, 0, hangingProducerID))
	},

	// eventually REGEX PROGRAM ARGS... runs a program until it succeeds and its output matches.
	"eventually": func(ts *testscript.TestScript, _ bool, args []string) {
		want, err := regexp.Compile("(?m)" + args[0])
		ts.Check(err)
		await(ts, args, func() bool { return ts.Exec(args[1], args[2:]...) == nil && want.MatchString(ts.ReadFile("stdout")) })
	},

	// status N PROGRAM ARGS... runs a program, which must exit with that status.
	"status": func(ts *testscript.TestScript, _ bool, args []string) {
		err, status := ts.Exec(args[1], args[2:]...), 0
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			status, err = exit.ExitCode(), nil
		}
		ts.Check(err)
		if strconv.Itoa(status) != args[0] {
			ts.Fatalf("exit status %d, want %s", status, args[0])
		}
	},

	// capture NAME REGEX sets a variable to what the regex's group matches in the last output.
	"capture": func(ts *testscript.TestScript, _ bool, args []string) {
		match := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
		if match == nil {
			ts.Fatalf("no match for %s", args[1])
		}
		ts.Setenv(args[0], match[1])
	},

	// write FILE LINE... writes a file.
	"write": func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.Join(args[1:], "\n")), 0o600))
	},

	// fits checks that no line of the last output is wider than a table may be.
	"fits": func(ts *testscript.TestScript, _ bool, _ []string) {
		for line := range strings.SplitSeq(ts.ReadFile("stdout"), "\n") {
			if display.TextWidth(line) > display.TableWidth {
				ts.Fatalf("%d columns: %s", display.TextWidth(line), line)
			}
		}
	},

	// json checks that the last output is one or more JSON values.
	"json": func(ts *testscript.TestScript, _ bool, _ []string) {
		decoder := json.NewDecoder(strings.NewReader(ts.ReadFile("stdout")))
		for more := true; more; more = decoder.More() {
			ts.Check(decoder.Decode(new(any)))
		}
	},

	// webserver http|https sets $WEB to the address of a server of that protocol.
	"webserver": func(ts *testscript.TestScript, _ bool, args []string) {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		if args[0] == "https" {
			server.StartTLS()
		} else {
			server.Start()
		}
		ts.Defer(server.Close)
		ts.Setenv("WEB", server.Listener.Addr().String())
	},

	// waitfor FILE [TEXT] waits until a file is there, and TEXT in it.
	"waitfor": func(ts *testscript.TestScript, _ bool, args []string) {
		await(ts, args, func() bool {
			content, err := os.ReadFile(ts.MkAbs(args[0]))
			return err == nil && (len(args) == 1 || strings.Contains(string(content), args[1]))
		})
	},

	// empty DIR checks that nothing is in a directory.
	"empty": func(ts *testscript.TestScript, _ bool, args []string) {
		names, err := os.ReadDir(ts.MkAbs(args[0]))
		ts.Check(err)
		if len(names) > 0 {
			ts.Fatalf("%s holds %v", args[0], names)
		}
	},
}

func await(ts *testscript.TestScript, what []string, done func() bool) {
	deadline := time.Now().Add(commandTimeout)
	for pause := 5 * time.Millisecond; !done(); pause = min(2*pause, 200*time.Millisecond) {
		if time.Now().After(deadline) {
			ts.Fatalf("timed out waiting for %q", what)
		}
		time.Sleep(pause)
	}
}
