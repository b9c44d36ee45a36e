package cli

import (
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	// rateWindow is the recent time over which the estimate averages the speed of copying.
	rateWindow = 30 * time.Second
	// progressLineEvery spaces the lines of progress when they do not go to a terminal.
	progressLineEvery = 5 * time.Second
	barWidth          = 16 // leaves the line under 80 columns, so that it can be redrawn
)

// progress shows how far a set of moves has come: as a bar that is redrawn on a terminal, and as
// plain lines otherwise.
type progress struct {
	w        io.Writer
	terminal bool

	bytes   map[string]int64 // of every move that was seen, finished or not
	samples []progressSample // within rateWindow, oldest first
	blocked map[string]bool  // the reasons that were reported and still hold
	printed time.Time        // when the last plain line was written
	drawn   bool             // the cursor is behind a bar
}

type progressSample struct {
	at   time.Time
	left int64
}

func (p *Program) newProgress() *progress {
	pr := &progress{w: p.Stderr, bytes: map[string]int64{}}
	if f, ok := p.Stderr.(*os.File); ok {
		info, err := f.Stat()
		term, _ := p.getenv("TERM")
		pr.terminal = err == nil && info.Mode()&os.ModeCharDevice != 0 && term != "" && term != "dumb"
	}
	return pr
}

// update shows the state in which the given moves are unfinished.
func (p *progress) update(now time.Time, moves []move) {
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
	line := fmt.Sprintf("%d of %s done, %s left%s", done, countOf(len(p.bytes), "move"), formatBytes(left), p.estimate(now, left))
	switch {
	case p.terminal:
		filled := barWidth * done / max(1, len(p.bytes))
		if total > 0 {
			filled = int(barWidth * (total - left) / total)
		}
		fmt.Fprintf(p.w, "\r\x1b[K[%-*s] %s", barWidth, strings.Repeat("=", filled), line)
		p.drawn = true
	case now.Sub(p.printed) >= progressLineEvery:
		fmt.Fprintln(p.w, line)
		p.printed = now
	}
}

// estimate records a sample and returns the time that is left, or "" if nothing was copied lately.
func (p *progress) estimate(now time.Time, left int64) string {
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
func (p *progress) reportBlocked(moves []move) {
	byReason := map[string][]move{}
	for _, m := range moves {
		if m.Blocked != "" {
			byReason[m.Blocked] = append(byReason[m.Blocked], m)
		}
	}
	reported := map[string]bool{}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		if reported[reason] = true; !p.blocked[reason] {
			p.note("blocked, because %s: %s", reason, firstNames(byReason[reason]))
		}
	}
	p.blocked = reported
}

// note writes a line that stays.
func (p *progress) note(format string, args ...any) {
	p.clear()
	fmt.Fprintf(p.w, format+"\n", args...)
}

// clear removes the bar.
func (p *progress) clear() {
	if p.drawn {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.drawn = false
	}
}

func formatBytes(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	const prefixes = "KMGTPE"
	value, i := float64(n)/1024, 0
	for ; value >= 1024; i++ {
		value /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", value, prefixes[i])
}

// countOf returns "1 move" or "2 moves".
func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
