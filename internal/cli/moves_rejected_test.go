package cli

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startRacks starts voters 1 to 3 in racks a, b and c, and the broker-only node 4 in rack a. Topic t
// has one partition, on the voters.
func startRacks(t *testing.T) (*testCluster, []*inproc.Node[*broker.Broker]) {
	t.Helper()
	nodes := newNodes(t)
	for i, rack := range []string{"a", "b", "c", "a"} {
		n := nodes.AddNode(i+1, config.Roles{Broker: true, Controller: i < 3})
		n.Settings = inproc.Settings("broker.rack", rack)
	}
	nodes.StartNodes(nodes.Nodes...)
	c := connectTo(t, nodes.Nodes[0].Addr)
	c.awaitReplicas(0, 0, 0, 0)
	c.expect(command.StatusOK, "topic create t -p 1 -r 3")
	c.until("the topic", func() bool { return c.run("", "partition", "ls", "t").status == command.StatusOK })
	c.expect(command.StatusOK, "partition move t --to 1,2,3")
	c.awaitReplicas(1, 1, 1, 0)
	return c, nodes.Nodes
}

// reject runs a command that must fail with a reason, and leave the moves and the voters as they were.
func (c *testCluster) reject(status int, line string, reason ...string) {
	c.t.Helper()
	state := func() (voters []int32, replicas []int32) {
		for _, v := range decoded[struct{ Voters []struct{ ID int32 } }](c, "quorum", "status").Voters {
			voters = append(voters, v.ID)
		}
		return voters, decoded[[]partitionJSON](c, "partition", "ls", "t")[0].Replicas
	}
	voters, replicas := state()
	c.expect(status, line, reason...)
	c.expect(command.StatusOK, "partition moves", "No moves are under way.")
	if v, r := state(); !reflect.DeepEqual(v, voters) || !reflect.DeepEqual(r, replicas) {
		c.t.Errorf("moldau %s changed the voters from %v to %v, or the replicas from %v to %v", line, voters, v, replicas, r)
	}
}

func TestRejectedPlansChangeNothing(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, nodes := startRacks(t)
		c.reject(command.StatusError, "partition move t --to 1,2,9", "partition t:0: ", "broker 9, which is not registered")
		c.reject(command.StatusUsage, "partition move t --to 1,2,2", "twice")
		c.reject(command.StatusUsage, "cluster drain 4 4", "node 4 is named twice")
		c.reject(command.StatusError, "cluster drain 1 4", "too few brokers", "needs 3 replicas")
		c.reject(command.StatusError, "cluster drain 2", "too few racks", "--allow-fewer-racks")
		c.reject(command.StatusError, "cluster replicate -r 5", "INVALID_REPLICATION_FACTOR")
		c.reject(command.StatusError, "quorum remove 4", "node 4 is not a voter")
		c.reject(command.StatusUsage, "quorum add two", `"two" is not a node.id`)

		if err := nodes[3].Stop(); err != nil {
			t.Fatal(err)
		}
		c.reject(command.StatusError, "partition move t --to 4,2,3", "broker 4, which is fenced or shutting down; start it first")
		c.reject(command.StatusError, "cluster drain 1", "too few brokers")
		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		c.until("a controller", func() bool { return c.run("", "partition", "moves").status == command.StatusOK })
		c.reject(command.StatusError, "quorum remove 2", "cannot remove node 2", "only 1 of the resulting 2")
	})
}

func TestRetireVoter(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c, _ := startRacks(t)
		c.expect(command.StatusOK, "cluster drain 2 --allow-fewer-racks",
			"Broker 2 has no replicas. Next: run moldau quorum remove 2, because it is a voter, then stop it, then run moldau cluster unregister 2.")
		c.awaitReplicas(1, 0, 1, 1)
		c.reject(command.StatusError, "partition move t --to 1,2,3", "broker 2, which is being drained")
		c.expect(command.StatusOK, "quorum remove 2", "Removed node 2; voters: 2, failures tolerated: 0")
		c.expect(command.StatusOK, "cluster drain 2", "Broker 2 has no replicas. Next: stop it, then")
		c.expect(command.StatusOK, "quorum add 2", "Added node 2; voters: 3, failures tolerated: 1")
	})
}
