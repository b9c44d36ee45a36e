package cli

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestUncleanElectionPreviewsAndElectsTheBestReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(5))
		c.brokers = c.nodes.Addrs()[0]
		c.ok("", "quorum", "remove", "5")
		c.ok("", "quorum", "remove", "4")
		c.ok("", "topic", "create", "t", "-p", "1", "-r", "3", "-c", "min.insync.replicas=1")
		c.awaitTopicOnAllBrokers("t") // a removed voter may take a while to find the leader
		c.ok("", "partition", "move", "t", "--to", "3,4,5")
		c.expect(command.StatusOK, "partition leader --unclean --all", "No election is needed")
		for _, id := range []int{3, 4, 5} { // they end with 2, 4 and 6 records
			c.ok("a\nb\n", "put", "t")
			if err := c.nodes.Stop(id); err != nil {
				t.Fatal(err)
			}
			c.until("the broker to leave", func() bool {
				p := decoded[[]partitionJSON](c, "partition", "ls", "t")[0]
				return p.Leader < 0 || !slices.Contains(p.ISR, int32(id))
			})
		}
		c.until("the partition to be offline", func() bool { return decoded[[]partitionJSON](c, "partition", "ls", "t")[0].Leader < 0 })
		c.expect(command.StatusError, "partition leader --unclean t --yes", "none of these replicas is up")
		if err := c.nodes.Restart(t.Context(), 3, 4); err != nil {
			t.Fatal(err)
		}
		c.until("the brokers", func() bool {
			brokers := decoded[[]admin.Broker](c, "cluster", "brokers")
			return brokers[2].State == admin.BrokerUp && brokers[3].State == admin.BrokerUp
		})
		c.expect(command.StatusError, "cluster health", "moldau partition leader --unclean --all")
		c.expect(command.StatusError, "partition leader --unclean --all", "t 0 3 up 2 ", "t 0 4 up, to elect 4 ", "t 0 5 down - -", "nothing was changed")
		c.expect(command.StatusOK, "partition leader --unclean t:0 --yes", "Broker 4 leads t-0; any records from offset 4 on are lost")
		c.until("the records", func() bool { return c.run("", "cat", "t", "-e").stdout == "a\nb\na\nb\n" })
	})
}

func TestMoveWarnsOfFewerReplicas(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startCluster(t, embedded.Nodes(3))
		c.ok("", "topic", "create", "t", "-p", "1", "-r", "3")
		if got := c.ok("", "partition", "move", "t", "--to", "3,2,1", "--dry-run"); got.stderr != "" {
			t.Errorf("as many replicas: %s", got.stderr)
		}
		c.expect(command.StatusOK, "partition move t --to 3", "warning: --to names all replicas, so t-0 would go from 3 replicas to 1")
	})
}

func (c *testCluster) awaitTopicOnAllBrokers(topic string) {
	c.t.Helper()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	for _, seed := range c.Client.SeedBrokers() {
		c.until("every broker to know "+topic, func() bool {
			resp, err := req.RequestWith(c.t.Context(), seed)
			return err == nil && resp.Topics[0].ErrorCode == 0
		})
	}
}
