package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	// progressDelay is how long work runs before its bar appears.
	progressDelay = time.Second
	// redrawInterval is the least time between two drawings of a bar.
	redrawInterval = 100 * time.Millisecond
	barWidth       = 16
	eraseLine      = "\r\x1b[K"
)

// A progressBar shows on standard error how far a command has come. It draws only on a terminal and
// only after progressDelay, from a timer, so set is cheap and may precede a call that blocks. It is
// safe for concurrent use.
type progressBar struct {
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

func (p *Program) newProgressBar() *progressBar {
	b := &progressBar{w: unguarded(p.Stderr), notBefore: time.Now().Add(progressDelay)}
	if p.isTerminal(p.Stderr) {
		b.columns = terminalWidth(p.Stderr)
	}
	return b
}

// newProgressBarBesideOutput is newProgressBar for a command that prints while it works. The bar is
// drawn only if standard output is a file: a terminal, or a pipe that ends in one, would mix the two.
func (p *Program) newProgressBarBesideOutput() *progressBar {
	b := p.newProgressBar()
	if _, file := p.Stdout.(*os.File); !file || terminalWidth(p.Stdout) > 0 { // Main wraps a pipe
		b.columns = 0
	}
	return b
}

// onTerminal reports whether the bar is ever drawn.
func (b *progressBar) onTerminal() bool { return b.columns > 0 }

// set records the state to show. With a total of 0, which stands for unknown, only text is shown.
func (b *progressBar) set(done, total int64, text string) {
	if !b.onTerminal() {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done, b.total, b.text = done, total, text
	if b.pending == nil && !b.closed {
		b.pending = time.AfterFunc(time.Until(b.notBefore), b.draw)
	}
}

func (b *progressBar) draw() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending == nil { // cleared while the timer fired
		return
	}
	line := safeText(b.text)
	if b.total > 0 {
		filled := int(barWidth * float64(min(max(b.done, 0), b.total)) / float64(b.total))
		line = fmt.Sprintf("[%-*s] %s", barWidth, strings.Repeat("=", filled), line)
	}
	line, _ = cutToWidth(line, b.columns-1) // a line that wraps cannot be erased
	fmt.Fprint(b.w, eraseLine+line)
	b.pending, b.drawn, b.notBefore = nil, true, time.Now().Add(redrawInterval)
}

// note writes a line that stays, also if there is no terminal. The next set brings the bar back.
func (b *progressBar) note(format string, args ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.erase()
	fmt.Fprintln(b.w, safeText(fmt.Sprintf(format, args...)))
}

// clear removes the bar until the next set.
func (b *progressBar) clear() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending != nil {
		b.pending.Stop()
		b.pending = nil
	}
	b.erase()
}

// close removes the bar for good, although another goroutine may still call set.
func (b *progressBar) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.clear()
}

func (b *progressBar) erase() {
	if b.drawn {
		fmt.Fprint(b.w, eraseLine)
		b.drawn = false
	}
}
