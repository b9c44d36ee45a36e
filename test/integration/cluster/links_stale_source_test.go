package cluster

import (
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// A broker without its quorum cannot know which topics have taken over.
func TestReverseDoesNotBelieveAStaleSource(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east, west := newSite(t, embedded.Topic("orders", 1)), newSite(t, embedded.Nodes(3))
		west.link(specFor(east))
		west.awaitState("orders", linkapi.Copying)
		cmd := linkapi.Command{Op: linkapi.OpReverse, Spec: specFor(west)}
		cmd.Spec.Source = west.Addrs()[:1]
		testclient.Must(t, west.Crash(2, 3))

		_, err := east.try(cmd)
		mustSay(t, err, "no broker of the source can confirm that its metadata is current", "moldau cluster health")

		testclient.Must(t, west.Restart(t.Context(), 2, 3))
		wait.NoError(t, func() error {
			_, err := west.try(linkapi.Command{Op: linkapi.OpFailover})
			return err
		})
		east.do(cmd)
		east.awaitState("orders", linkapi.Copying)
	})
}

// A broker without its quorum cannot know whether there are more topics and partitions.
func TestPromoteAndVerifyDoNotBelieveAStaleSource(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Nodes(3), embedded.Topic("orders", 1)), newSite(t)
		write(t, source.Client, "orders", 0, "a")
		spec := specFor(source)
		spec.Source = source.Addrs()[:1]
		target.link(spec)
		target.mustHave("orders", "0@0=a")
		testclient.Must(t, source.Crash(2, 3))

		const unconfirmed = "no broker of the source can confirm that its metadata is current"
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote, TimeoutMs: 1})
		mustSay(t, err, "nothing is promoted", unconfirmed, "moldau link failover")
		_, err = target.try(linkapi.Command{Op: linkapi.OpVerify, TimeoutMs: 1})
		mustSay(t, err, "nothing is verified", unconfirmed)

		testclient.Must(t, source.Restart(t.Context(), 2, 3))
		wait.NoError(t, func() error {
			_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
			return err
		})
		write(t, target.Client, "orders", 0, "b")
		target.mustHave("orders", "0@0=a", "0@1=b")
	})
}

// Its successor may have taken records that a deposed leader knows nothing of.
func TestPromoteDoesNotBelieveADeposedLeader(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newMockSource(t, "orders"), newSite(t)
		source.add("orders", formatV2, "a")
		target.link(source.spec())
		target.mustHave("orders", "0@0=a")
		wait.NoError(t, func() error {
			_, err := target.try(linkapi.Command{Op: linkapi.OpPromote, DryRun: true})
			return err
		})

		source.setLeaderEpoch(1)
		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote, TimeoutMs: 1})
		mustSay(t, err, "nothing is promoted", "UNKNOWN_LEADER_EPOCH")
	})
}
