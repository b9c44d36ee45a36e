package broker

import (
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/inproc"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/test/harness/virtual"
)

const (
	linkLagRecords = `moldau_link_lag_records{link="l",topic="t"}`
	linkLagSeconds = `moldau_link_lag_seconds{link="l",topic="t"}`
	linkFailing    = `moldau_link_failing_partitions{link="l",topic="t"}`
	linkHalted     = `moldau_link_halted_partitions{link="l",topic="t"}`
	linkReachable  = `moldau_link_source_reachable{link="l"}`
	linkStall      = `moldau_topic_stable_offset_stall_seconds{topic="t"}`
)

// linkedNodes is two single-node clusters. The target's link l copies t and moved, and skips taken.
type linkedNodes struct {
	harness
	source, target *testNode
}

func startLinkedNodes(t *testing.T) *linkedNodes {
	from := newHarness(t, monitored...)
	l := &linkedNodes{harness: newHarness(t, monitored...), source: from.AddNode(1, inproc.Combined)}
	l.target = l.AddNode(1, inproc.Combined)
	from.StartNodes(l.source)
	l.StartNodes(l.target)
	for n, topics := range map[*testNode][]string{l.source: {"t", "moved", "taken"}, l.target: {"taken"}} {
		created, err := kadm.NewClient(l.clientAt(n.Addr)).CreateTopics(t.Context(), 1, 1, nil, topics...)
		if err != nil || created.Error() != nil {
			t.Fatal(err, created.Error())
		}
	}
	l.writeToSource("t")
	spec := &linkapi.Spec{Source: []string{l.source.Addr}, Topics: linkapi.All(), Groups: linkapi.All(), Connections: 1}
	l.do(linkapi.Command{Op: linkapi.OpCreate, Spec: spec})
	l.awaitCurrent()
	return l
}

func (l *linkedNodes) broker() *Broker {
	b, _ := l.target.Broker()
	return b
}

func (l *linkedNodes) do(cmd linkapi.Command) {
	l.t.Helper()
	cmd.Name = "l"
	if _, err := admin.SendLinkCommand(l.t.Context(), l.clientAt(l.target.Addr), cmd); err != nil {
		l.t.Fatal(err)
	}
}

func (l *linkedNodes) writeToSource(topic string) {
	l.t.Helper()
	if err := l.clientAt(l.source.Addr).ProduceSync(l.t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
		l.t.Fatal(err)
	}
}

func (l *linkedNodes) awaitCurrent() {
	l.t.Helper()
	awaitSum(l.t, series{linkLagRecords: 0, linkLagSeconds: 0, linkFailing: 0, linkHalted: 0, linkReachable: 1}, l.broker())
}

// startWithStrayRecord returns a node with every metric of a link.
func startWithStrayRecord(t *testing.T) *Broker {
	l := startLinkedNodes(t)
	l.do(linkapi.Command{Op: linkapi.OpPromote, Topics: []string{"moved"}})
	l.writeToSource("moved")
	awaitSum(t, series{
		`moldau_link_stray_offsets{link="l",topic="moved"}`: 1,
		`moldau_link_stray_offsets{link="l",topic="t"}`:     absent,
		`moldau_link_lag_seconds{link="l",topic="moved"}`:   absent,
		`moldau_link_topics{link="l",state="promoted"}`:     1,
		`moldau_link_topics{link="l",state="copying"}`:      1,
		`moldau_link_topics{link="l",state="stopped"}`:      0,
		`moldau_link_skipped_topics{link="l"}`:              1,
		`moldau_link_sync_held{kind="groups",link="l"}`:     0,
		`moldau_link_sync_held{kind="acls",link="l"}`:       absent,
	}, l.broker())
	awaitAbove(t, l.broker(), `moldau_link_sync_age_seconds{kind="groups",link="l"}`, 0)
	awaitAbove(t, l.broker(), `moldau_link_copied_bytes_total{link="l"}`, 0)
	return l.broker()
}

func TestLinkLagWithoutASource(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		l := startLinkedNodes(t)
		l.StopNodes(l.source)
		awaitSum(t, series{linkLagRecords: math.Inf(1), linkFailing: 1, linkReachable: 0}, l.broker())
		awaitAbove(t, l.broker(), linkLagSeconds, awaitAbove(t, l.broker(), linkLagSeconds, 0))

		l.StopNodes(l.target)
		l.StartNodes(l.target)
		got := scrape(t, l.broker())
		got.expect(t, series{linkLagRecords: math.Inf(1), linkLagSeconds: math.Inf(1)})
		if got[linkReachable] != 0 {
			t.Error("a source that has not been read counts as reachable")
		}
		l.StartNodes(l.source)
		l.awaitCurrent()
		l.do(linkapi.Command{Op: linkapi.OpFailover})
		l.do(linkapi.Command{Op: linkapi.OpRemove})
		awaitSum(t, series{linkReachable: absent, linkLagSeconds: absent}, l.broker())
	})
}

func TestPausedLinkHasNoHangingTransaction(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		l := startLinkedNodes(t)
		open := l.clientAt(l.source.Addr, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
		if err := open.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := open.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		awaitAbove(t, l.broker(), linkStall, 0) // the source's stable offset stalls too

		l.do(linkapi.Command{Op: linkapi.OpPause})
		awaitSum(t, series{
			linkStall:                      0,
			linkLagRecords:                 math.Inf(1),
			linkHalted:                     1,
			linkFailing:                    0,
			linkReachable:                  absent,
			`moldau_link_paused{link="l"}`: 1,
			`moldau_link_topics{link="l",state="paused"}`: 2,
		}, l.broker())
		scrape(t, l.broker()).expect(t, series{linkStall: 0}) // the first scrape of a stall has 0 too
		awaitAbove(t, l.broker(), linkLagSeconds, 0)
	})
}
