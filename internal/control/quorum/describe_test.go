package quorum

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// The leader knows how far every voter is and when it has heard of it last; the others know who leads, and themselves.
func TestDescribe(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		nodes := wire(t)
		for _, n := range nodes {
			n.start(t, nodes)
		}
		all := []*wired{nodes[1], nodes[2], nodes[3]}
		before := time.Now()
		decide(t, []string{"a", "b"}, all...)
		l := leader(t, all...)
		for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) {
			d, err := l.Describe(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			caughtUp := d.Leader == l.id && d.ClusterID != "" && len(d.Voters) == 3 && len(d.Observers) == 0
			for i, v := range d.Voters {
				known := v.Node == ids.NodeID(i+1) && v.Directory == ids.UUID{15: byte(v.Node)} && v.Endpoint == nodes[v.Node].ln.Addr().String()
				caughtUp = caughtUp && known && v.LogEnd == d.LogEnd && v.LogEnd >= d.HighWatermark && !v.LastContact.Before(before)
			}
			if caughtUp {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%+v", d)
			}
		}
		for _, n := range all {
			if d, err := n.Describe(t.Context()); n != l && (err != nil || d.Leader != l.id || len(d.Voters) != 3 || d.Voters[(int(n.id))%3].LogEnd != ids.NoOffset || d.Voters[n.id-1].LogEnd < d.HighWatermark) {
				t.Errorf("node %d, which does not lead: %+v, %v", n.id, d, err)
			}
			n.end(t)
			n.ln.Close()
			if _, err := n.Describe(t.Context()); err == nil {
				t.Error("a node that is over describes the quorum")
			}
		}
	})
}

// A new leader says of one that has not answered it yet that nothing is known, as Apache Kafka does, and not that it has the first entry.
func TestDescribeUnheard(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		nodes := wire(t)
		for _, n := range nodes {
			n.start(t, nodes)
		}
		dead := leader(t, nodes[1], nodes[2], nodes[3])
		decide(t, []string{"a"}, nodes[1], nodes[2], nodes[3])
		dead.end(t)
		dead.ln.Close()
		var rest []*wired
		for _, n := range nodes {
			if n != dead {
				rest = append(rest, n)
			}
		}
		decide(t, []string{"a", "b"}, rest...)
		d, err := leader(t, rest...).Describe(t.Context())
		if err != nil || len(d.Voters) != 3 {
			t.Fatalf("%+v, %v", d, err)
		}
		if v := d.Voters[dead.id-1]; v.Node != dead.id || v.LogEnd != ids.NoOffset || !v.LastContact.IsZero() {
			t.Errorf("the one that runs no more: %+v", v)
		}
		for _, n := range rest {
			n.end(t)
			n.ln.Close()
		}
	})
}

// A voter that came back with an emptied disk is another member, and was heard of when that one was.
func TestDescribeAnEmptiedVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, _ := tr.leader()
		lost := except([]int{leader})[0]
		tr.nodes[lost].Stop()
		tr.disks[lost], tr.ids[lost] = newDisk(t), ids.DirectoryID{2}
		tr.start(lost)
		time.Sleep(time.Minute)
		for range 50 { // what is wrong may depend on the order of a map
			d, err := tr.nodes[leader].Describe(t.Context())
			if err != nil || len(d.Voters) != 3 || d.Voters[lost].Directory != tr.ids[lost] {
				t.Fatalf("%+v, %v", d, err)
			}
			if ago := time.Since(d.Voters[lost].LastContact); ago > time.Second {
				t.Fatalf("heard of %v ago", ago)
			}
		}
	})
}

// Who is gone was caught up when it went, whether or not anything is written after that; the others are.
func TestDescribeWhoIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, _ := tr.leader()
		lost := except([]int{leader})[0]
		v := tr.view()
		time.Sleep(time.Minute)
		v.Stop()
		tr.nodes[lost].Stop()
		gone := time.Now()
		for written := range 2 {
			tr.decide(1, written, except([]int{lost})...)
			time.Sleep(time.Minute)
			d, err := tr.nodes[leader].Describe(t.Context())
			if err != nil || len(d.Voters) != 3 || len(d.Observers) != 1 {
				t.Fatalf("%+v, %v", d, err)
			}
			for _, r := range append(d.Voters, d.Observers...) {
				want := time.Now()
				if r.Node == ids.NodeID(lost) || r.Node == v.cfg.Self.Node {
					want = gone
				}
				if ago := want.Sub(r.CaughtUp); ago < 0 || ago > time.Second {
					t.Errorf("%d entries later node %d was caught up %v earlier than it should be", written, r.Node, ago)
				}
			}
		}
	})
}

// A member that lacks the newest entry whenever it is heard is caught up as of a moment ago; one that gets no further is not.
func TestTrailWhileEntriesComeWithoutEnd(t *testing.T) {
	var a, b replicaProgress[uint64]
	for now := uint64(1); now <= 100; now++ {
		a.update(now-min(now, 5), now, now)
		b.update(min(now, 50), now, now)
	}
	if a.lastContact != 100 || a.caughtUp < 90 || a.caughtUp > 95 {
		t.Errorf("5 behind: %+v", a)
	}
	if b.lastContact != 100 || b.caughtUp != 50 {
		t.Errorf("stuck since 50: %+v", b)
	}
}

// A lone voter describes itself.
func TestDescribeAlone(t *testing.T) {
	cfg := testConfig(newDisk(t))
	cfg.DirectoryID = ids.UUID{15: 9}
	m := newMachine()
	n := open(t, cfg, m)
	defer n.Stop()
	m.lead(t, n)
	d, err := n.Describe(t.Context())
	if err != nil || d.Leader != cfg.NodeID || len(d.Voters) != 1 || d.Voters[0].Identity != (Identity{cfg.NodeID, cfg.DirectoryID}) || d.Voters[0].LogEnd != d.LogEnd {
		t.Errorf("%+v, %v", d, err)
	}
}

// Somebody looks for what is wrong: a member whose disk is full describes the quorum too, and has heard of no other since.
func TestDescribeWithAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, epoch := tr.leader()
		tr.faults[leader].Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpWrite}, Err: syscall.ENOSPC})
		propose(t, tr.nodes[leader], epoch, change(1))
		full := time.Now()
		time.Sleep(time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		d, err := tr.nodes[leader].Describe(ctx)
		if err != nil || len(d.Voters) != 3 {
			t.Fatalf("%+v, %v", d, err)
		}
		for _, v := range d.Voters {
			if itself := int(v.Node) == leader; v.LastContact.After(full) != itself {
				t.Errorf("%+v was heard of %v after the disk was full", v, v.LastContact.Sub(full))
			}
		}
	})
}
