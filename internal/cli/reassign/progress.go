package reassign

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
)

const (
	// rateWindow is the recent time over which the estimate averages the speed of copying.
	rateWindow = 30 * time.Second
	// progressLineEvery spaces the lines of progress when they do not go to a terminal.
	progressLineEvery = 5 * time.Second
)

// moveProgress shows the progress of a set of moves: as a bar on a terminal, and otherwise as plain
// lines.
type moveProgress struct {
	*display.ProgressBar

	bytes   map[string]int64 // of every move that was seen, finished or not
	samples []progressSample // within rateWindow, oldest first
	blocked map[string]bool  // the reasons that were reported and still hold
	printed time.Time        // when the last plain line was written
}

type progressSample struct {
	at   time.Time
	left int64
}

func newMoveProgress(bar *display.ProgressBar) *moveProgress {
	return &moveProgress{ProgressBar: bar, bytes: map[string]int64{}}
}

// update shows the state in which the given moves are unfinished.
func (p *moveProgress) update(now time.Time, moves []admin.Move) {
	var left, total int64
	for _, m := range moves {
		p.bytes[m.String()] = m.Bytes
		left += m.BytesLeft
	}
	for _, bytes := range p.bytes {
		total += bytes
	}
	p.reportBlocked(moves)
	done := len(p.bytes) - len(moves)
	line := fmt.Sprintf("%d of %s done, %s left%s", done, prose.Count(len(p.bytes), "move"), prose.Bytes(left), p.estimate(now, left))
	switch {
	case p.OnTerminal() && total > 0:
		p.Set(total-left, total, line)
	case p.OnTerminal():
		p.Set(int64(done), int64(len(p.bytes)), line)
	case now.Sub(p.printed) >= progressLineEvery:
		p.Note("%s", line)
		p.printed = now
	}
}

// estimate records a sample and returns the time that is left, or "" if nothing was copied lately.
func (p *moveProgress) estimate(now time.Time, left int64) string {
	p.samples = append(p.samples, progressSample{now, left})
	for len(p.samples) > 2 && now.Sub(p.samples[0].at) > rateWindow {
		p.samples = p.samples[1:]
	}
	oldest := p.samples[0]
	if oldest.left <= left || left == 0 {
		return ""
	}
	seconds := now.Sub(oldest.at).Seconds() * float64(left) / float64(oldest.left-left)
	if seconds > 100*time.Hour.Seconds() {
		return ", over 100h"
	}
	return fmt.Sprintf(", about %v", time.Duration(max(1, seconds+0.5))*time.Second)
}

// reportBlocked names the blocked moves, once for as long as a reason holds.
func (p *moveProgress) reportBlocked(moves []admin.Move) {
	byReason := map[string][]admin.Move{}
	for _, m := range moves {
		if m.Blocked != "" {
			byReason[m.Blocked] = append(byReason[m.Blocked], m)
		}
	}
	reported := map[string]bool{}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		if reported[reason] = true; !p.blocked[reason] {
			p.Note("blocked, because %s: %s", reason, prose.FirstNames(byReason[reason]))
		}
	}
	p.blocked = reported
}
