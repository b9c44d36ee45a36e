package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/testnodes"
	"github.com/moldau/moldau/test/harness/wait"
)

// commandTimeout turns a command that hangs into a failure.
const commandTimeout = time.Minute

// startTime stands for the start of a process. Virtual time passes only once nothing else can run,
// so every broker that is up has then applied what the previous command changed.
const startTime = time.Millisecond

// testCluster runs commands against a cluster.
type testCluster struct {
	*testclient.Clients
	t       *testing.T
	brokers string
	nodes   *embedded.Cluster // nil if the test has laid out the nodes
}

func startCluster(t *testing.T, opts ...embedded.Option) *testCluster {
	t.Helper()
	c := testcluster.Start(t, opts...)
	return &testCluster{Clients: c.Clients, t: t, brokers: strings.Join(c.Addrs(), ","), nodes: c.Cluster}
}

// connectTo returns the cluster of a broker that the test has started.
func connectTo(t *testing.T, address string) *testCluster {
	t.Helper()
	return &testCluster{Clients: testclient.Connect(t, kgo.SeedBrokers(address)), t: t, brokers: address}
}

// newNodes returns a cluster without nodes, with more settings as name, value pairs.
func newNodes(t *testing.T, settings ...string) *testnodes.Cluster[*broker.Broker] {
	t.Helper()
	return testnodes.New(t, broker.NewInProcess, append(settings, "broker.heartbeat.interval.ms", "100")...)
}

// writeTemp returns the path of a new file.
func writeTemp(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	testclient.Must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// outcome is what a command printed, and its exit status.
type outcome struct {
	stdout, stderr string
	status         int
}

// runningCommand is a command whose output can be read while it runs.
type runningCommand struct {
	stdout, stderr clitest.Buffer
	status         chan int
}

func (c *testCluster) start(args ...string) *runningCommand { return c.startWith(nil, args) }

func (c *testCluster) startWith(stdin io.Reader, args []string) *runningCommand {
	return c.startWithin(commandTimeout, stdin, args)
}

func (c *testCluster) startWithin(limit time.Duration, stdin io.Reader, args []string) *runningCommand {
	time.Sleep(startTime)
	r := &runningCommand{status: make(chan int, 1)}
	p := &Program{Stdin: stdin, Stdout: &r.stdout, Stderr: &r.stderr, Environ: []string{remote.BrokersEnv + "=" + c.brokers}}
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	go func() {
		defer cancel()
		r.status <- p.Main(ctx, args)
	}()
	return r
}

func (r *runningCommand) wait() outcome {
	status := <-r.status
	return outcome{r.stdout.String(), r.stderr.String(), status}
}

func (c *testCluster) run(stdin string, args ...string) outcome {
	return c.startWith(strings.NewReader(stdin), args).wait()
}

// ok runs a command that must succeed.
func (c *testCluster) ok(stdin string, args ...string) outcome {
	c.t.Helper()
	got := c.run(stdin, args...)
	if got.status != command.StatusOK {
		c.t.Fatalf("moldau %s: status %d: %s", strings.Join(args, " "), got.status, got.stderr)
	}
	return got
}

// pollState is wait.UntilState for a costly check, such as a whole command. In virtual time a check
// takes none, so the pauses of package wait would not grow.
func pollState(t wait.T, what string, observe func() (done bool, state any)) {
	t.Helper()
	var pause time.Duration
	wait.UntilState(t, what, func() (bool, any) {
		time.Sleep(pause)
		pause = min(2*pause+5*time.Millisecond, 500*time.Millisecond)
		return observe()
	})
}

// poll is pollState for a check without a state to report.
func poll(t wait.T, what string, done func() bool) {
	t.Helper()
	pollState(t, what, func() (bool, any) { return done(), "not met" })
}

func (c *testCluster) until(what string, done func() bool) {
	c.t.Helper()
	poll(c.t, what, done)
}
