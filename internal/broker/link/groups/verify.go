package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// roundWaitMax is above the longest pause between two rounds.
const roundWaitMax = 45 * time.Second

// A mismatch is an offset that a round would change. It is comparable.
type mismatch struct {
	group        string
	at           linkapi.Place
	ours, theirs ids.Offset
}

// Verify lists the offsets that differ. Those of a running group always do for a moment, so an offset counts only
// if it stays the same on both sides throughout a round.
func (f *Follower) Verify(ctx context.Context) (differences []string) {
	p := newPass(f.pair)
	if len(p.topics) == 0 {
		return nil
	}
	c, err := f.takeCensus(ctx)
	var lasting map[mismatch]bool
	if err == nil {
		lasting, err = f.lastingMismatches(ctx, p, c.groups)
	}
	if err := errors.Join(err, c.partial); err != nil {
		return []string{fmt.Sprintf("The groups cannot be compared: %v.", err)}
	}
	for _, g := range c.groups {
		if g.err != nil {
			differences = append(differences, fmt.Sprintf("Group %q cannot be compared: %v.", g.name, g.err))
		} else if cause := p.conflict(g); cause != "" {
			differences = append(differences, fmt.Sprintf("Group %q differs: %s.", g.name, cause))
		}
	}
	for m := range lasting {
		differences = append(differences, m.describe(p))
	}
	for _, held := range f.blindSpots(ctx, p, c) {
		differences = append(differences, fmt.Sprintf("The link does not carry over %s: %s.", held.Name, held.Cause))
	}
	slices.Sort(differences)
	return differences
}

func (f *Follower) lastingMismatches(ctx context.Context, p *pass, groups []*group) (map[mismatch]bool, error) {
	before, err := p.mismatches(ctx, groups)
	if err != nil || len(before) == 0 {
		return nil, err
	}
	f.awaitRound(ctx)
	after, err := p.mismatches(ctx, groups)
	maps.DeleteFunc(after, func(m mismatch, _ bool) bool { return !before[m] })
	return after, err
}

func (p *pass) mismatches(ctx context.Context, groups []*group) (map[mismatch]bool, error) {
	p.read(ctx, groups)
	changes, err := p.plan(ctx, groups)
	found := make(map[mismatch]bool)
	for g := range changes {
		for _, c := range changes[g] {
			if !g.takenOver(c.Place) {
				found[mismatch{group: g.name, at: c.Place, ours: c.Was, theirs: c.Offset}] = true
			}
		}
	}
	return found, err
}

// awaitRound waits for the end of a round that has not begun yet, if the link runs any.
func (f *Follower) awaitRound(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, roundWaitMax)
	defer cancel()
	for ended := f.rounds.Load(); f.rounds.Load() < ended+2; {
		if l, ok := f.pair.Image().Link(f.pair.Name); !ok || l.Paused || l.Ended || !kclient.Sleep(ctx, attemptPause) {
			return
		}
	}
}

func (m mismatch) describe(p *pass) string {
	if m.ours == m.theirs {
		return fmt.Sprintf("Group %q has offset %d in %s on both sides, but from different commits.", m.group, m.ours, p.partition(m.at))
	}
	text := func(o ids.Offset) string {
		if o == ids.NoOffset {
			return "no offset"
		}
		return fmt.Sprint("offset ", int64(o))
	}
	return fmt.Sprintf("Group %q has %s in %s here, but should have %s.", m.group, text(m.ours), p.partition(m.at), text(m.theirs))
}
