package partition

import (
	"testing"
	"time"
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
		{900, 5000, false}, // it was away
		{960, 6000, true},
		{961, 0, false},
	} {
		if trend.observe(step.lag, time.Unix(step.second, 0)); trend.growing != step.growing {
			t.Errorf("want %+v", step)
		}
	}
}
