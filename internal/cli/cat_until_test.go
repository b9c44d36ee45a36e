package cli

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestCatUntilFindsOrNamesLateRecords(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Topic("t", 1, "retention.ms=-1"))
		writeLate := func(value string, after int) {
			c.ok(strings.Repeat("1700000009000 later\n", after)+"1700000001000 "+value+"\n", "put", "t", "-f", `%d %v\n`)
		}
		writeLate("near", 3000)
		if got := c.ok("", "cat", "t", "--until", "@1700000002000"); got.stdout != "near\n" || got.stderr != "" {
			t.Errorf("%+v", got)
		}
		writeLate("far", 100_000)
		const advice = "timestamp_ms < 1700000002000"
		c.expect(command.StatusOK, "cat t --until @1700000002000", "not searched for in t-0 from offset 2000", advice)
		if got := c.ok("", "cat", "t", "-e", "--where", advice).stdout; got != "near\nfar\n" {
			t.Errorf("with the advised filter: %q", got)
		}
	})
}
