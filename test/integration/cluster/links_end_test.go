package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestPromotionWaitsForTransactionsAndProducers(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 2)), newSite(t, embedded.Nodes(3))
		open := source.begin("open")
		write(t, open, "orders", 1, "open")
		target.link(specFor(source))
		awaitSame(source, target, "orders")
		target.awaitStatus("no lag", func(s linkapi.Status) bool { return s.Lag == linkapi.Lag{} })

		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote, TimeoutMs: 1})
		mustSay(t, err, "nothing is promoted", "partition 1 has a transaction open since offset 0")
		end(t, open, kgo.TryCommit)
		awaitSame(source, target, "orders")
		_, err = target.try(linkapi.Command{Op: linkapi.OpPromote, TimeoutMs: 1, QuietMs: 3_600_000})
		mustSay(t, err, "move or stop its producers")
		target.awaitState("orders", linkapi.Copying)

		write(t, source.Client, "orders", 0, "last")
		ended := target.do(linkapi.Command{Op: linkapi.OpPromote}).Ended
		if len(ended) != 1 || ended[0].Partitions[0].End != 1 || ended[0].Partitions[1].End != 2 {
			t.Fatalf("the promotion reports %+v", ended)
		}
		write(t, target.Client, "orders", 0, "first")
		target.mustHave("orders", "0@0=last", "0@1=first", "1@0=open")

		write(t, source.Client, "orders", 0, "left behind")
		status := target.awaitStatus("the stray record is reported", func(s linkapi.Status) bool { return s.Topics[0].Problem != "" })
		mustSay(t, status.Topics[0].Problem, "the source has 1 offsets")
		target.do(linkapi.Command{Op: linkapi.OpRemove})
		target.mustHave("orders", "0@0=last", "0@1=first", "1@0=open")
	})
}

// The first producer of each cluster has id 0, epoch 0, and begins with sequence 0.
func TestOwnProducerIsNoDuplicateOfTheSources(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1)), newSite(t)
		write(t, source.Client, "orders", 0, "a", "b", "c")
		target.link(specFor(source))
		target.do(linkapi.Command{Op: linkapi.OpPromote})

		write(t, target.Client, "orders", 0, "d")
		testclient.Must(t, target.Crash(1)) // the producers are then recovered from the log
		testclient.Must(t, target.Restart(t.Context(), 1))
		write(t, target.Client, "orders", 0, "e", "f")
		records, err := target.records("orders", true)
		testclient.Must(t, err)
		if len(records) != 6 || records[0].ProducerID != records[5].ProducerID {
			t.Fatalf("got %q, want six records of one producer id", target.values("orders"))
		}
	})
}

func TestFailoverAbortsWhatIsOpen(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		source, target := newSite(t, embedded.Topic("orders", 1), embedded.Topic("payments", 1)), newSite(t, embedded.Nodes(3))
		write(t, source.Client, "orders", 0, "a")
		write(t, source.begin("open"), "orders", 0, "open")
		write(t, source.Client, "orders", 0, "b")
		spec := specFor(source)
		spec.Replicas = 3
		target.link(spec)
		awaitSame(source, target, "orders")
		testclient.Must(t, source.Crash(1))

		_, err := target.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "moldau link failover")
		outcome := target.do(linkapi.Command{Op: linkapi.OpFailover, Topics: []string{"orders"}})
		if p := outcome.Ended[0].Partitions[0]; len(outcome.Ended) != 1 || p.End != 3 || p.StableEnd != 1 || p.Aborted != 1 || p.SourceEnd != 3 {
			t.Fatalf("the failover reports %+v", outcome.Ended)
		}
		mustSay(t, outcome.Notes, "may have committed")
		own := target.begin("open")
		write(t, own, "orders", 0, "c")
		end(t, own, kgo.TryCommit)
		target.mustHave("orders", "0@0=a", "0@2=b", "0@4=c")

		target.awaitState("payments", linkapi.Failing)
		target.do(linkapi.Command{Op: linkapi.OpFailover})
		target.awaitStatus("the link has ended", func(s linkapi.Status) bool { return s.State == linkapi.LinkEnded })
		write(t, target.Client, "payments", 0, "first")
	})
}

func TestShorterRetentionNeedsConsent(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		east, west := newSite(t, embedded.Topic("history", 1, "retention.ms=-1")), newSite(t)
		spec := specFor(east)
		spec.Configs = linkapi.Filter{}
		mustSay(t, west.do(linkapi.Command{Op: linkapi.OpCheck, Spec: spec}).Checked.Findings, "retention.ms is 604800000 here and -1 there")
		west.link(spec)
		_, err := west.try(linkapi.Command{Op: linkapi.OpPromote})
		mustSay(t, err, "deletes records that the source keeps", "--force")
		west.do(linkapi.Command{Op: linkapi.OpPromote, Force: true})

		cmd := reverseOf(west)
		_, err = east.try(cmd)
		mustSay(t, err, "would delete records that are kept here", "--own-retention")
		write(t, east.Client, "history", 0, "still writable")
		cmd.Spec.OwnRetention = true
		east.do(cmd)
		east.awaitState("history", linkapi.Copying)
		east.awaitConfig("history", "retention.ms", "-1")
	})
}
