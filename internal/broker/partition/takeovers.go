package partition

import (
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// TakeoversMax is how many takeovers a replica remembers.
const TakeoversMax = 4

// A Takeover is the start of a leader epoch in which this replica leads. No consumer can have read beyond End
// before that time, unless the log has lost its end.
type Takeover struct {
	Epoch ids.LeaderEpoch
	End   ids.Offset // the log end offset at that time
	Time  time.Time
}

// recordTakeoverLocked must be called before the first append of an epoch.
func (p *Partition) recordTakeoverLocked(epoch ids.LeaderEpoch) {
	known := p.mu.takeovers
	if len(known) > 0 && known[len(known)-1].Epoch == epoch {
		return
	}
	if len(known) == TakeoversMax {
		known = slices.Delete(known, 0, 1)
	}
	p.mu.takeovers = append(known, Takeover{Epoch: epoch, End: p.Log().EndOffset(), Time: time.Now()})
}

// Takeovers returns the most recent takeovers since the replica was opened, oldest first.
func (p *Partition) Takeovers() []Takeover {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return slices.Clone(p.mu.takeovers)
}
