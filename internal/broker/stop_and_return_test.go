package broker_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// logLines collects the log of a cluster.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) option() embedded.Option {
	return embedded.Logger(slog.New(slog.NewTextHandler(l, nil)))
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

// matching returns the lines that contain all parts.
func (l *logLines) matching(parts ...string) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.lines), func(line string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

func (l *logLines) await(t *testing.T, parts ...string) {
	t.Helper()
	wait.UntilState(t, fmt.Sprint("a log line with ", parts), func() (bool, any) {
		return len(l.matching(parts...)) > 0, strings.Join(l.matching(), "")
	})
}

func TestControlledShutdownCanBeDisabled(t *testing.T) {
	t.Parallel()
	for _, enabled := range []bool{true, false} {
		t.Run(fmt.Sprint(enabled), func(t *testing.T) {
			virtual.Parallel(t, func(t *testing.T) {
				var logged logLines
				c := testcluster.Start(t, embedded.Nodes(3), embedded.Topic("t", 3), logged.option(),
					embedded.Config("controlled.shutdown.enable", fmt.Sprint(enabled)))
				if err := c.Stop(2); err != nil {
					t.Fatal(err)
				}
				logged.await(t, "broker is fenced", "broker=2")
				if got := len(logged.matching("broker is in controlled shutdown", "broker=2")) > 0; got != enabled {
					t.Errorf("controlled shutdown: %v, want %v", got, enabled)
				}
			})
		})
	}
}

func TestOnlyReplicaReturnsWithAnEmptyDisk(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		var logged logLines
		dir := t.TempDir()
		c := testcluster.Start(t, embedded.Nodes(3), embedded.DataDir(dir), logged.option(),
			embedded.Config("default.replication.factor", "1"), embedded.Topic("single", 3))
		if err := c.Restart(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		if lost := logged.matching("records are lost"); len(lost) > 0 {
			t.Fatalf("a restart with the same disk logged %q", lost)
		}
		if err := c.Stop(2); err != nil {
			t.Fatal(err)
		}
		if err := os.RemoveAll(filepath.Join(dir, "node2")); err != nil {
			t.Fatal(err)
		}
		if err := c.Restart(t.Context(), 2); err != nil {
			t.Fatal(err)
		}
		if lost := logged.matching("level=ERROR", "records are lost", "node=2", "partition=single-"); len(lost) != 1 {
			t.Errorf("node 2 had one of the three partitions, and logged %q", lost)
		}
	})
}
