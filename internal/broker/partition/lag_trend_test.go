package partition

import (
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestLagTrend(t *testing.T) {
	var trend lagTrend
	for _, step := range []struct {
		second, lag int64
		growing     bool
	}{
		{0, 100, false},
		{30, 900, false}, // a burst
		{60, 90, false},
		{120, 200, true},
		{150, 190, true},
		{180, 180, false},
		{960, 6000, true},
		{961, 0, false},
	} {
		if trend.observe(step.lag, time.Unix(step.second, 0)); trend.growing != step.growing {
			t.Errorf("want %+v", step)
		}
	}
}

func TestOutpacedBetweenFetches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityOS)
		f.SetPeers(Peers{ActiveBrokerEpoch: func(ids.NodeID) int64 { return 1 }})
		alone := pair(self, 1)
		alone.ISR = []ids.NodeID{self}
		f.SetState(alone)
		f.put(t)
		f.put(t)
		f.mustFetch(t, 1, 1, 1)
		time.Sleep(lagTrendInterval)
		if _, _, found := f.Outpaced(); found {
			t.Error("outpaced although nothing was written")
		}
		f.put(t)
		if node, lag, found := f.Outpaced(); !found || node != other || lag != 2 {
			t.Errorf("got node %d, lag %d, %v", node, lag, found)
		}
	})
}
