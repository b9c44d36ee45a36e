package cli

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestHealthNamesStuckTransactions(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, unverified, embedded.Topic("t", 2))
		c.beginTxn("open", "a")
		c.ok("", "cluster", "health")
		c.hang(1, hangingProducerID)
		got := c.run("", "cluster", "health", "-o", "json")
		h := decodeJSON[admin.Health](t, got.stdout)
		want := admin.Problem{What: "the last stable offset of t-1 cannot pass 0, so read_committed consumers wait: producer 9000 has a hanging transaction there",
			Do: "run moldau txn abort t --partition 1 --start-offset 0"}
		if got.status != command.StatusError || len(h.Problems) != 1 || h.Problems[0] != want || len(h.StuckTransactions) != 1 || h.StuckTransactions[0].ProducerID != hangingProducerID {
			t.Fatalf("%+v", got)
		}
		c.ok("", strings.Fields(want.Do)[2:]...)
		c.ok("", "cluster", "health")
	})
}
