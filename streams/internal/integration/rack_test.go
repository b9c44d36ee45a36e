package integration

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestReadsFromTheNearestReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		// All nodes of the cluster have one rack, so the test redirects in place of the leader.
		e := newEnv(t, 1, embedded.Nodes(3), embedded.Config("broker.rack", "here"))
		topics, err := e.Admin.ListTopics(t.Context(), "in")
		e.Must(err)
		partition := topics["in"].Partitions[0]
		follower := partition.Replicas[slices.IndexFunc(partition.Replicas, func(id int32) bool { return id != partition.Leader })]
		var fromFollower, lagging atomic.Bool
		a := e.start(copyThrough, streams.Rack("here"), rewriteFetches(func(broker string, req *kmsg.FetchRequest, resp *kmsg.FetchResponse) {
			eachPartition(resp, func(topic [16]byte, p *kmsg.FetchResponseTopicPartition) {
				switch isFollower := broker == e.Addrs()[follower-1]; {
				case topic != topics["in"].ID:
				case isFollower && lagging.Load():
					p.ErrorCode, p.RecordBatches = 1, nil // OFFSET_OUT_OF_RANGE
				case isFollower && len(p.RecordBatches) > 0:
					fromFollower.Store(true)
				case !isFollower && req.Rack == "here":
					p.PreferredReadReplica, p.RecordBatches = follower, nil
				}
			})
		}))
		copies := e.output("out")
		e.produceTo(0, "near")
		if copies.awaitValues(1); !fromFollower.Load() {
			t.Error("the record came from the leader")
		}

		// A follower that lacks the position is no sign of a loss, and its leader goes on naming it.
		lagging.Store(true)
		e.produceTo(0, "far")
		copies.until(func() error { return expect(copies.latest["far"] != "", "the second record is missing") })
		a.awaitTasks(1, 0)
	})
}

func TestStandbyIsInAnotherRack(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		e := newEnv(t, 1)
		start := func(rack string) *instance { return e.start(count(), streams.Standbys(1), streams.Rack(rack)) }
		start("east").awaitTasks(1, 0)
		near := start("east")
		near.awaitTasks(0, 1)
		start("west").awaitTasks(0, 1)
		near.awaitTasks(0, 0)
	})
}
