package admin

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/kafka/wire"
)

func TestDeadBrokersAreNotUpWithoutQuorum(t *testing.T) {
	v := threeBrokers()
	v.Quorum, v.QuorumErr = nil, errors.New("timed out")
	v.Topics[0].Partitions[0].Leader = -1
	refused := errors.New("connection refused")
	v.dirs = []brokerDirs{{broker: v.Members[0]}, {broker: v.Members[1], err: refused}, {broker: v.Members[2], err: refused}}
	h := judge(v, nil, 10)
	if h.Brokers != 1 || !slices.Equal(h.MissingBrokers, []int32{2, 3}) || len(h.Problems) != 4 {
		t.Errorf("%d brokers up, missing %v: %q", h.Brokers, h.MissingBrokers, h.Problems)
	}
	for _, p := range h.Problems {
		if strings.Contains(p.What, "is up") || !strings.Contains(p.Do, "moldau quorum recover") {
			t.Errorf("%q", p)
		}
	}
}

func TestAdviceAfterQuorumRecovery(t *testing.T) {
	v := threeBrokers()
	v.Quorum.Voters, v.Members[2].IsFenced = v.Quorum.Voters[:2], true
	v.Topics[0].Partitions[0].Leader = -1
	v.Topics[0].Partitions[1].ISR = []int32{1, 2}
	for _, p := range judge(v, nil, 10).Problems {
		if strings.Contains(p.Do, "quorum recover") {
			t.Errorf("in a cluster that was never recovered: %q", p)
		}
	}
	v.dirs = []brokerDirs{{broker: v.Members[0], report: wire.DiskReport{RollbackUnconfirmed: true}}}
	h := judge(v, nil, 10)
	if len(h.Problems) != 4 || !strings.Contains(h.Problems[0].Do, "moldau config unset cluster metadata.rollback.unconfirmed") {
		t.Fatalf("%q", h.Problems)
	}
	for _, p := range h.Problems[1:] {
		if !strings.Contains(p.Do, "must not start with its old data") {
			t.Errorf("%q", p)
		}
	}
}

func TestBrokerThatIgnoresARollbackIsNamed(t *testing.T) {
	v := threeBrokers()
	v.dirs = []brokerDirs{{broker: v.Members[0], report: wire.DiskReport{RollbackUnconfirmed: true}}, {broker: v.Members[1]}}
	if h := judge(v, nil, 10); len(h.Problems) != 2 || !strings.Contains(h.Problems[1].What, "broker 2 has not paused") {
		t.Errorf("%q", h.Problems)
	}
}

func TestDrainsAndBlockedMovesAreReported(t *testing.T) {
	v := threeBrokers()
	wire.MarkDraining(&v.Members[0].UnknownTags)
	v.Members[2].IsFenced = true
	v.Topics[0].Partitions[0].ISR = []int32{1, 2}
	v.adding = Additions{{Topic: "t", Partition: 0}: {3}}
	h := judge(v, nil, 10)
	if len(h.Warnings) != 2 || h.Warnings[0].What != "broker 1 is being drained, and still has 2 replicas" ||
		h.Warnings[1].What != "moving t-0 waits for broker 3, which is down" {
		t.Errorf("%q", h.Warnings)
	}

	v.Topics, v.Members[0].IsFenced, v.Members[2].IsFenced = nil, true, false
	want := []Problem{{"broker 1 is drained and stopped, but still registered",
		"run moldau quorum remove 1, because it is a voter, then run moldau cluster unregister 1"}}
	if h := judge(v, nil, 10); !slices.Equal(h.Problems, want) || len(h.Warnings) > 0 {
		t.Errorf("%q, %q", h.Problems, h.Warnings)
	}
}
