package cli

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testnodes"
	"github.com/moldau/moldau/test/harness/virtual"
)

// pinnedBucket is the bucket whose format the tests of package bucket pin. Scripts change the working directory.
var pinnedBucket, _ = filepath.Abs("../storage/bucket/testdata/v1")

// scriptCommands are those that scripts have besides testscript's own.
var scriptCommands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	"run":       scriptRun,
	"start":     scriptStart,
	"finish":    scriptFinish,
	"interrupt": scriptInterrupt,
	"input":     scriptInput,
	"export":    scriptExport,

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
		startScriptCluster(ts, opts...)
	},

	// bucket DIR copies pinnedBucket.
	"bucket": func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(os.CopyFS(ts.MkAbs(args[0]), os.DirFS(pinnedBucket)))
	},

	// node DIR starts one embedded node on the data in DIR, and sets $MOLDAU_BROKERS.
	"node": func(ts *testscript.TestScript, _ bool, args []string) {
		startScriptCluster(ts, embedded.DataDir(ts.MkAbs(args[0])))
	},

	// disks DIR,DIR... starts one node with those log.dirs in memory, and sets $MOLDAU_BROKERS.
	"disks": func(ts *testscript.TestScript, _ bool, args []string) {
		nodes := testnodes.New(scriptOf(ts).t, broker.NewInProcess, "delete.topic.retention.ms", "3600000")
		node := nodes.AddNode(1, inproc.Combined)
		node.Dir = args[0]
		nodes.StartNodes(node)
		export(ts, remote.BrokersEnv, node.Addr)
	},

	// registry starts a node with a schema registry, and sets $MOLDAU_BROKERS and $MOLDAU_REGISTRY_URL.
	"registry": func(ts *testscript.TestScript, _ bool, _ []string) {
		startScriptCluster(ts, embedded.SchemaRegistry())
		export(ts, remote.RegistryURLEnv, scriptOf(ts).cluster.SchemaRegistryURL())
	},

	"connectworker": startScriptWorker,
	"cannedworker":  startCannedWorker,

	"get": scriptGet,

	// stopnode ID stops a node of that cluster.
	"stopnode": func(ts *testscript.TestScript, _ bool, args []string) {
		id, err := strconv.Atoi(args[0])
		ts.Check(err)
		ts.Check(scriptOf(ts).cluster.Stop(id))
	},

	// member TYPE GROUP TOPIC joins a classic or consumer group for the rest of a script. It never commits.
	"member": func(ts *testscript.TestScript, _ bool, args []string) {
		seeds := kgo.SeedBrokers(strings.Split(ts.Getenv(remote.BrokersEnv), ",")...)
		testclient.New(scriptOf(ts).t, append(memberOptions(args[0], args[1], args[2]), seeds)...)
	},

	// hang leaves a transaction hanging in t-0, on a single broker that does not verify transactions.
	"hang": func(ts *testscript.TestScript, _ bool, _ []string) {
		ts.Check(writeHanging(context.Background(), ts.Getenv(remote.BrokersEnv), 1, 0, hangingProducerID))
	},

	// eventually REGEX moldau ARGS... runs a command until it succeeds and its output matches.
	"eventually": func(ts *testscript.TestScript, _ bool, args []string) {
		want, err := regexp.Compile("(?m)" + args[0])
		ts.Check(err)
		var last outcome
		defer func() { show(ts, last) }()
		await(ts, args, func() bool {
			last = runLine(ts, args[1:])
			return last.status == command.StatusOK && want.MatchString(last.stdout)
		})
	},

	// status N moldau ARGS... runs a command, which must exit with that status.
	"status": func(ts *testscript.TestScript, _ bool, args []string) {
		got := runLine(ts, args[1:])
		show(ts, got)
		if strconv.Itoa(got.status) != args[0] {
			ts.Fatalf("exit status %d, want %s", got.status, args[0])
		}
	},

	// capture NAME REGEX sets a variable to what the regex's group matches in the last output.
	"capture": func(ts *testscript.TestScript, _ bool, args []string) {
		match := regexp.MustCompile(args[1]).FindStringSubmatch(ts.ReadFile("stdout"))
		if match == nil {
			ts.Fatalf("no match for %s", args[1])
		}
		export(ts, args[0], match[1])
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

	// webserver http|https sets $WEB to the address of a server of that protocol, and $WEB_PORT to its port.
	"webserver": func(ts *testscript.TestScript, _ bool, args []string) {
		server := virtual.UnstartedServer(scriptOf(ts).t, http.NotFoundHandler())
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		if args[0] == "https" {
			server.StartTLS()
		} else {
			server.Start()
		}
		address := server.Listener.Addr().String()
		_, port, err := net.SplitHostPort(address)
		ts.Check(err)
		ts.Setenv("WEB", address)
		ts.Setenv("WEB_PORT", port)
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

// startScriptCluster starts a cluster for the rest of a script, and sets $MOLDAU_BROKERS.
func startScriptCluster(ts *testscript.TestScript, opts ...embedded.Option) {
	c := startCluster(scriptOf(ts).t, opts...)
	scriptOf(ts).cluster = c.nodes
	export(ts, remote.BrokersEnv, c.brokers)
}

func await(ts *testscript.TestScript, what []string, done func() bool) {
	poll(scriptFailer{ts}, strings.Join(what, " "), done)
}

// scriptFailer lets package wait fail a script at its current line.
type scriptFailer struct{ *testscript.TestScript }

func (scriptFailer) Helper() {}
