package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// The coordinator cannot abort the transaction, because its log lacks a replica.
func TestOverdueTransactionIsStuck(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := testcluster.Start(t, embedded.Nodes(3), embedded.Topic("t", 1), embedded.Config("transaction.state.log.min.isr", "3"))
		producer := c.NewClient(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Second))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		coordinator := c.Admin.FindTxnCoordinators(t.Context(), "open")["open"]
		c.Must(coordinator.Err)
		c.Must(c.Stop(int(coordinator.NodeID)%3 + 1))

		var health *admin.Health
		wait.Until(t, "a stuck transaction", func() bool {
			time.Sleep(5 * time.Second)
			var err error
			health, err = admin.CheckHealth(t.Context(), c.Client, c.Client, admin.DefaultHealthOptions(10*time.Second))
			return err == nil && len(health.StuckTransactions) > 0
		})
		const want = `(transactional id "open") has a transaction in state Ongoing that is past its timeout`
		said := slices.ContainsFunc(health.Problems, func(p admin.Problem) bool { return strings.Contains(p.What, want) })
		if len(health.StuckTransactions) != 1 || !said {
			t.Errorf("%d transactions are stuck, and the problems are %+v", len(health.StuckTransactions), health.Problems)
		}
	})
}
