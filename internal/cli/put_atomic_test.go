package cli

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/test/harness/virtual"
)

// catSorted returns the values that cat -e prints of t, sorted.
func (c *testCluster) catSorted(args ...string) string {
	c.t.Helper()
	values := strings.Fields(c.ok("", append([]string{"cat", "t", "-e"}, args...)...).stdout)
	slices.Sort(values)
	return strings.Join(values, " ")
}

func TestCatIsolation(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		check := func(when, committed, uncommitted string) {
			t.Helper()
			if got := c.catSorted("--isolation", "committed"); got != committed {
				t.Errorf("%s: committed %q, want %q", when, got, committed)
			}
			if got := c.catSorted(); got != uncommitted {
				t.Errorf("%s: by default %q, want %q", when, got, uncommitted)
			}
		}
		c.beginTxn("x", "a")(kgo.TryCommit)
		check("ending in a commit marker", "a", "a")
		c.beginTxn("x", "b")(kgo.TryAbort)
		check("ending in an abort marker", "a", "a b")
		endC, endD := c.beginTxn("x", "c"), c.beginTxn("y", "d")
		endC(kgo.TryAbort)
		c.ok("e", "put", "t")
		check("an aborted record before the last stable offset", "a", "a b c d e")
		following := c.start("cat", "t", "--isolation", "committed", "--from", "7", "-n", "1")
		endD(kgo.TryCommit)
		if got := following.wait(); got.stdout != "e\n" {
			t.Errorf("from an offset above the last stable one: %+v", got)
		}
		check("all ended", "a d e", "a b c d e")
		c.fails(command.StatusUsage, "it must be committed or uncommitted", "cat", "t", "--isolation", "serializable")
	})
}

func TestCatMarksWhatIsNotCommitted(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1), embedded.Topic("copy", 1))
		c.beginTxn("x", "a")(kgo.TryCommit)
		if got := c.ok("", "cat", "t", "-e", "-o", "json"); strings.Contains(got.stdout+got.stderr, "transaction") {
			t.Errorf("a committed record: %+v", got)
		}
		c.beginTxn("x", "b")(kgo.TryAbort)
		c.beginTxn("x", "c")(kgo.TryCommit)
		c.beginTxn("x", "d")
		c.ok("e", "put", "t")
		lines := c.ok("", "cat", "t", "-e", "-o", "json").stdout
		for _, want := range []string{`"a"}`, `"b","transaction":"aborted"}`, `"c"}`, `"d","transaction":"pending"}`, `"e"}`} {
			if !strings.Contains(lines, want) {
				t.Errorf("%s is not in\n%s", want, lines)
			}
		}
		if got := c.run(lines, "put", "copy", "-f", "json"); got.status != command.StatusError || !strings.Contains(got.stderr, "was aborted") {
			t.Errorf("put: %+v", got)
		}
		pending := c.ok("", "cat", "t", "-e", "--from", "6", "-o", "json").stdout
		if got := c.run(pending, "put", "copy", "-f", "json"); got.status != command.StatusError || !strings.Contains(got.stderr, "may have been aborted") {
			t.Errorf("put of a pending record: %+v", got)
		}
		warnings := c.ok("", "cat", "t", "-e").stderr
		if !strings.Contains(warnings, "aborted transactions, first at offset 2") || !strings.Contains(warnings, "committed, first at offset 6") {
			t.Errorf("the warnings are %q", warnings)
		}
	})
}

func TestPutAtomic(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 2, "max.message.bytes=2000"))
		got := c.ok(`{"value":"a","partition":0} {"value":"b","partition":1}`, "put", "t", "--atomic", "-f", "json", "-o", "json")
		if strings.Count(got.stdout, `"offset":0`) != 2 || !strings.Contains(got.stderr, "2 records written") {
			t.Errorf("%+v", got)
		}
		for want, input := range map[string]string{
			"MESSAGE_TOO_LARGE": `{"value":"c","partition":0} {"value":"` + strings.Repeat("x", 3000) + `","partition":1}`,
			"moldau: ":          `{"value":"d","partition":0} {"value":`,
		} {
			got := c.run(input, "put", "t", "--atomic", "-f", "json", "-o", "json")
			if got.status != command.StatusError || got.stdout != "" || !strings.Contains(got.stderr, "0 records written") || !strings.Contains(got.stderr, want) {
				t.Errorf("%+v, want %q", got, want)
			}
		}
		c.ok("", "put", "t", "--atomic")
		c.ok("", "put", "t", "--atomic", "-p", "0", "e")
		if got := c.catSorted("--isolation", "committed"); got != "a b e" {
			t.Errorf("committed: %q", got)
		}
		c.ok("", "put", "new", "--atomic", "f")
		c.fails(command.StatusUsage, "needs --acks all", "put", "t", "--atomic", "--acks", "1", "x")
		c.fails(command.StatusUsage, "needs --atomic", "put", "t", "--transaction-timeout", "5s", "x")
		c.fails(command.StatusError, "transaction.max.timeout.ms", "put", "t", "--atomic", "--transaction-timeout", "1h", "x")
	})
}

// The rest of the input must not be committed in a second transaction.
func TestPutAtomicTimesOut(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		for _, rest := range []string{"", "b\n"} {
			aborted := strings.Count(c.ok("", "txn", "ls").stdout, "CompleteAbort")
			stdin, input := io.Pipe()
			put := c.startWith(stdin, []string{"put", "t", "--atomic", "--transaction-timeout", "100ms"})
			_, _ = io.WriteString(input, "first line\n")
			c.until("the timeout", func() bool { return strings.Count(c.ok("", "txn", "ls").stdout, "CompleteAbort") > aborted })
			go func() {
				_, _ = io.WriteString(input, rest)
				input.Close()
			}()
			if got := put.wait(); got.status != command.StatusError || !strings.Contains(got.stderr, "raise --transaction-timeout") {
				t.Errorf("with %q after the timeout: %+v", rest, got)
			}
			stdin.Close()
		}
		if got := c.catSorted("--isolation", "committed"); got != "" {
			t.Errorf("committed: %q", got)
		}
	})
}

// An idempotent producer cannot cancel a record in flight, but put must still give up.
func TestPutAtomicLosesItsBroker(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1))
		stdin, input := io.Pipe()
		put := c.startWith(stdin, []string{"put", "t", "--atomic", "--timeout", "1s"})
		_, _ = io.WriteString(input, "first line\n")
		c.until("the first record", func() bool { return c.catSorted() != "" })
		if err := c.nodes.Crash(); err != nil {
			t.Fatal(err)
		}
		_, _ = io.WriteString(input, "b\n")
		input.Close()
		if got := put.wait(); got.status != command.StatusError || !strings.Contains(got.stderr, "0 records written") || !strings.Contains(got.stderr, "could not be aborted") {
			t.Errorf("%+v", got)
		}
	})
}
