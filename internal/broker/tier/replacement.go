package tier

import (
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A replacement is the plan for the segments of the offsets [base, end). The records from local on are
// uploaded again. Of those before, only what is intact in the bucket stays.
type replacement struct {
	base, local, end ids.Offset
	compacted        bool
}

// A planner decides which segments replace lost ones.
type planner struct {
	remote    metadata.RemoteLog
	local     ids.Offset // the first retained offset on the leader's disk
	compacted bool
	cleaned   ids.Offset // of the manifest
	giveUp    bool
	segmentAt func(ids.Offset) (bucket.Segment, error)
}

// plan returns the zero value if nothing can be done. Unless records are given up, it leaves every
// segment of which the local log lacks a part, so that its object can be restored.
func (p *planner) plan(lost bucket.Unreadable) (replacement, error) {
	r := p.remote
	plan := replacement{base: lost.Base, end: lost.End, compacted: p.compacted}
	if !p.giveUp && p.local > max(lost.Base, r.Start) {
		s, err := p.segmentAt(min(p.local, lost.End) - 1)
		if err != nil || s.End >= lost.End {
			return replacement{}, err
		}
		plan.base = s.End
	}
	if p.compacted && p.local < lost.End {
		// The local log may have values whose tombstones have left the later segments, so those go too.
		plan.end = r.End
		// It may also lack tombstones whose values the earlier segments still have.
		mayRevive := r.Compacted && max(plan.base, p.cleaned) < r.Backfill
		switch {
		case mayRevive && p.local == r.Start:
			first, err := p.segmentAt(r.Start)
			if err != nil {
				return replacement{}, err
			}
			plan.base = first.Base
		case mayRevive && !p.giveUp:
			return replacement{}, nil
		}
	}
	plan.local = min(max(p.local, plan.base), plan.end)
	return plan, nil
}
