package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"moldau": main})
}

// TestRealScripts runs testdata/script with this program: real brokers, each on a port of
// its own, and real clients.
func TestRealScripts(t *testing.T) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP) // who runs the tests may ignore it, which programs would inherit
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true,
		Cmds: scriptCommands, Setup: func(env *testscript.Env) error {
			port, err := freePort()
			if err != nil {
				return err
			}
			env.Setenv("PORT", port)
			env.Setenv("MOLDAU_BROKERS", "127.0.0.1:"+port)
			env.Setenv("TMPDIR", filepath.Join(env.WorkDir, "tmp"))
			return os.Mkdir(filepath.Join(env.WorkDir, "tmp"), 0o755)
		}})
}

// nextPort is the port that freePort looks at next, so that no two scripts get the same. The brokers of package broker, whose tests run at
// the same time, have those from 26000 on.
var nextPort = func() *atomic.Int32 {
	n := new(atomic.Int32)
	n.Store(int32(20000 + os.Getpid()%5000))
	return n
}()

// freePort finds a port below the ephemeral range: a client that dials a broker which
// was killed must not be given the broker's port and connect to itself.
func freePort() (string, error) {
	for {
		port := nextPort.Add(1)
		if port >= 26000 {
			break
		}
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port))
		if err == nil {
			return strconv.Itoa(int(port)), l.Close()
		}
	}
	return "", fmt.Errorf("no port is free")
}

var scriptCommands = map[string]func(ts *testscript.TestScript, neg bool, args []string){
	// up waits until a broker listens at $PORT, down until none does.
	"up":   func(ts *testscript.TestScript, _ bool, _ []string) { awaitPort(ts, true) },
	"down": func(ts *testscript.TestScript, _ bool, _ []string) { awaitPort(ts, false) },

	// empty DIR checks that nothing is in a directory.
	"empty": func(ts *testscript.TestScript, _ bool, args []string) {
		names, err := os.ReadDir(ts.MkAbs(args[0]))
		ts.Check(err)
		if len(names) > 0 {
			ts.Fatalf("%s holds %v", args[0], names)
		}
	},

	// log-level LEVEL has the broker log nothing below.
	"log-level": func(ts *testscript.TestScript, _ bool, args []string) {
		client, err := kgo.NewClient(kgo.SeedBrokers(ts.Getenv("MOLDAU_BROKERS")))
		ts.Check(err)
		defer client.Close()
		req := kmsg.NewPtrIncrementalAlterConfigsRequest()
		req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBrokerLogger, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: &args[0]}}}}
		resp, err := req.RequestWith(context.Background(), client)
		ts.Check(err)
		ts.Check(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
	},

	// lines FILE N writes N different lines.
	"lines": func(ts *testscript.TestScript, _ bool, args []string) {
		n, err := strconv.Atoi(args[1])
		ts.Check(err)
		var text []byte
		for i := range n {
			text = fmt.Appendf(text, "line %d\n", i)
		}
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), text, 0o644))
	},
}

func awaitPort(ts *testscript.TestScript, want bool) {
	for range 4000 {
		c, err := net.Dial("tcp", "127.0.0.1:"+ts.Getenv("PORT"))
		if err == nil {
			c.Close()
		}
		if (err == nil) == want {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	ts.Fatalf("port %s: listening is not %v", ts.Getenv("PORT"), want)
}
