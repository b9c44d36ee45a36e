package partition

import (
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// lagTrendInterval is long enough for a burst of writes, or a wait for a shared throttle, to pass.
const lagTrendInterval = time.Minute

// lagTrend tells whether a follower that is behind the high watermark gains on it.
type lagTrend struct {
	sampled time.Time // zero unless it is behind
	lag     int64     // in offsets, at that time
	growing bool      // between the last two samples
}

// observe takes the current lag.
func (t *lagTrend) observe(lag int64, now time.Time) {
	switch {
	case lag <= 0:
		*t = lagTrend{}
	case t.sampled.IsZero():
		*t = lagTrend{sampled: now, lag: lag}
	case now.Sub(t.sampled) >= lagTrendInterval:
		*t = lagTrend{sampled: now, lag: lag, growing: lag > t.lag}
	}
}

// Outpaced returns a follower that fetches, but more slowly than the partition is written, and its lag
// in offsets.
func (p *Partition) Outpaced() (node ids.NodeID, lag int64, found bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.progress.Lock()
	defer p.progress.Unlock()
	c := &p.mu.core
	for i := range c.leader.followers {
		f := &c.leader.followers[i]
		lag = int64(c.highWatermark - f.end)
		trend := f.trend
		trend.observe(lag, time.Now()) // a throttled follower may pause for minutes between fetches
		if trend.growing && c.IsLeader() && c.eligible(f) {
			return f.node, lag, true
		}
	}
	return ids.NoNode, 0, false
}
