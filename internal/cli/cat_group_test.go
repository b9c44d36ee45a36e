package cli

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

func TestCatGroupCommitsOnlyWhatItWrote(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 1))
		b.ok("a\nb\nc\n", "put", "t")
		b.ok("", "cat", "t", "-g", "g", "-n", "1")
		p := &Program{Stdout: fullDisk{}, Stderr: io.Discard}
		if status := p.Main(t.Context(), []string{"cat", "t", "-g", "g", "-e", "-b", b.brokers}); status != command.StatusError {
			t.Errorf("status %d on a full disk", status)
		}
		if got := b.ok("", "cat", "t", "-g", "g", "-e").stdout; got != "b\nc\n" {
			t.Errorf("the next run prints %q", got)
		}
	})
}

func TestCatGroupSharesPartitions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startCluster(t, embedded.Topic("t", 2))
		put := func(round string) {
			for partition := range 2 {
				b.ok("", "put", "t", "-p", fmt.Sprint(partition), fmt.Sprint(round, partition))
			}
		}
		first := b.start("cat", "t", "-g", "g", "-n", "5")
		put("alone")
		wait.Until(b.t, "the first records", func() bool { return strings.Count(first.stdout.String(), "\n") == 2 })
		second := b.start("cat", "t", "-g", "g", "-n", "1")
		wait.Until(b.t, "two members", func() bool {
			groups, _ := b.Admin.DescribeGroups(t.Context(), "g")
			return groups["g"].State == "Stable" && len(groups["g"].Members) == 2
		})
		put("shared")
		got := second.wait()
		put("after")
		rest := first.wait()
		lines := slices.Sorted(slices.Values(strings.Fields(got.stdout + rest.stdout)))
		if want := "after0 after1 alone0 alone1 shared0 shared1"; strings.Join(lines, " ") != want || got.status+rest.status != command.StatusOK {
			t.Errorf("%+v and %+v, want each of %s once", got, rest, want)
		}
	})
}
