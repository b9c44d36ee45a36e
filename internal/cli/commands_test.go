package cli

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/remote"
)

// commandTimeout turns a command that hangs into a failure.
const commandTimeout = time.Minute

// testCluster runs commands against an embedded cluster.
type testCluster struct {
	t       *testing.T
	brokers string
	client  *kgo.Client
}

func startCluster(t *testing.T, opts ...embedded.Option) *testCluster {
	t.Helper()
	addrs := embedded.Start(t, opts...).Addrs()
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return &testCluster{t, strings.Join(addrs, ","), client}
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
