package admin

import (
	"errors"
	"slices"
	"testing"
)

func TestRestartCheck(t *testing.T) {
	const (
		quorum  = "the controller quorum would have 1 of 3 voters, and it needs 2"
		underT0 = "1 partition would fall below min.insync.replicas and reject acks=all: t-0"
		under   = "2 partitions would fall below min.insync.replicas and reject acks=all: t-0, t-1"
	)
	for _, tt := range []struct {
		name   string
		nodes  []int32
		change func(v *Cluster)
		want   []string
	}{
		{"healthy", []int32{1}, func(*Cluster) {}, nil},
		{"two at once", []int32{1, 2}, func(*Cluster) {}, []string{quorum, under}},
		{"another replica is behind", []int32{1}, func(v *Cluster) { v.Topics[0].Partitions[0].ISR = []int32{1, 2} }, []string{underT0}},
		{"its own replica is behind", []int32{3}, func(v *Cluster) { v.Topics[0].Partitions[0].ISR = []int32{1} }, nil},
		{"the last in sync", []int32{1}, func(v *Cluster) { v.Topics[0].Partitions[0].ISR = []int32{1} }, []string{"1 partition would go offline: t-0"}},
		{"a silent voter", []int32{1}, func(v *Cluster) { v.Quorum.Voters[2].HeardMs = -1 }, []string{quorum}},
		{"a broker that has just died", []int32{1}, func(v *Cluster) {
			v.dirs = []brokerDirs{{broker: v.Members[2], err: errors.New("refused")}}
		}, []string{quorum, under}},
		{"a new replica of a partition that had one", []int32{2}, func(v *Cluster) {
			v.Topics[0].Partitions[0].ISR, v.adding = []int32{1, 2}, Additions{{Topic: "t"}: {2, 3}}
		}, nil},
		{"no controller", []int32{1}, func(v *Cluster) { v.Quorum = nil }, []string{"there is no active controller, so leaders cannot fail over"}},
	} {
		v := threeBrokers()
		tt.change(v)
		c, err := checkRestart(v, map[string]int{"t": 2}, tt.nodes)
		if err != nil || c.Safe != (tt.want == nil) || !slices.EqualFunc(c.Problems, tt.want, func(p Problem, what string) bool { return p.What == what }) {
			t.Errorf("%s: %+v, %v; want %q", tt.name, c, err, tt.want)
		}
	}
	if _, err := checkRestart(threeBrokers(), nil, []int32{9}); err == nil {
		t.Error("an unknown node is accepted")
	}
}

// A roll may accept a lasting risk, and must wait out a passing one.
func TestRestartRisksPassOrLast(t *testing.T) {
	for _, tt := range []struct {
		name             string
		replicas, isr    []int32
		passing, lasting int
	}{
		{"one replica", []int32{1}, []int32{1}, 0, 1},
		{"as many as min.insync.replicas", []int32{1, 2}, []int32{1, 2}, 0, 1},
		{"and the other is behind", []int32{1, 2}, []int32{1}, 1, 1},
		{"one of three is behind", []int32{1, 2, 3}, []int32{1, 2}, 1, 0},
	} {
		v := threeBrokers()
		v.Topics[0].Partitions[0].Replicas = tt.replicas
		v.Topics[0].Partitions[0].ISR = tt.isr
		count := func(wanted riskFilter) int {
			return len(assessRestart(v, map[string]int{"t": 2}, []int32{1}, []int32{1}, wanted).Problems)
		}
		if passing, lasting := count(passingRisks), count(lastingRisks); passing != tt.passing || lasting != tt.lasting {
			t.Errorf("%s: %d passing and %d lasting risks, want %d and %d", tt.name, passing, lasting, tt.passing, tt.lasting)
		}
	}
}
