package display

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

const (
	// progressDelay is how long work runs before its bar appears.
	progressDelay = time.Second
	// RedrawInterval is the least time between two drawings of a bar.
	RedrawInterval = 100 * time.Millisecond
	barWidth       = 16
	eraseLine      = "\r\x1b[K"
)

// A ProgressBar shows the progress of a command. It draws only on a terminal, only after
// progressDelay, and from a timer, so Set is cheap and may precede a call that blocks. It is safe
// for concurrent use.
type ProgressBar struct {
	w       io.Writer
	columns int // of the terminal; 0 if w is none

	mu          sync.Mutex
	done, total int64
	text        string
	notBefore   time.Time   // of the next drawing
	pending     *time.Timer // nil unless a drawing is due
	closed      bool
	drawn       bool // the cursor is behind a bar
}

// NewProgressBar returns a bar that draws on w, a terminal of the given width. If columns is 0, the
// bar is never drawn, and only its notes are written.
func NewProgressBar(w io.Writer, columns int) *ProgressBar {
	return &ProgressBar{w: Unguarded(w), columns: columns, notBefore: time.Now().Add(progressDelay)}
}

// OnTerminal reports whether the bar is ever drawn.
func (b *ProgressBar) OnTerminal() bool { return b.columns > 0 }

// Set records the state to show. With a total of 0, which stands for unknown, only text is shown.
func (b *ProgressBar) Set(done, total int64, text string) {
	if !b.OnTerminal() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done, b.total, b.text = done, total, text
	if b.pending == nil && !b.closed {
		b.pending = time.AfterFunc(time.Until(b.notBefore), b.draw)
	}
}

func (b *ProgressBar) draw() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending == nil { // cleared while the timer fired
		return
	}
	line := SafeText(b.text)
	if b.total > 0 {
		filled := int(barWidth * float64(min(max(b.done, 0), b.total)) / float64(b.total))
		line = fmt.Sprintf("[%-*s] %s", barWidth, strings.Repeat("=", filled), line)
	}
	line, _ = CutToWidth(line, b.columns-1) // a line that wraps cannot be erased
	fmt.Fprint(b.w, eraseLine+line)
	b.pending, b.drawn, b.notBefore = nil, true, time.Now().Add(RedrawInterval)
}

// Note writes a permanent line, even if there is no terminal. The next Set brings the bar back.
func (b *ProgressBar) Note(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.erase()
	fmt.Fprintln(b.w, SafeText(fmt.Sprintf(format, args...)))
}

// Clear removes the bar until the next Set.
func (b *ProgressBar) Clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending != nil {
		b.pending.Stop()
		b.pending = nil
	}
	b.erase()
}

// Close removes the bar permanently. Other goroutines may still call Set, without effect.
func (b *ProgressBar) Close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.Clear()
}

func (b *ProgressBar) erase() {
	if b.drawn {
		fmt.Fprint(b.w, eraseLine)
		b.drawn = false
	}
}
