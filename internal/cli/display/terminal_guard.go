package display

import (
	"io"
	"os"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

// A terminalGuard escapes the characters that a terminal would act on. Both standard output and
// standard error have one, so no command needs to know which of its text was chosen by other users.
// It is safe for concurrent use.
type terminalGuard struct {
	terminal io.Writer

	mu      sync.Mutex
	partial []byte // the start of a character that the next write may complete
}

// GuardTerminal returns a writer that escapes control characters if w is a terminal, and otherwise
// w itself. flush must be called after the last write.
func GuardTerminal(w io.Writer) (_ io.Writer, flush func()) {
	if f, ok := w.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return w, func() {}
	}
	g := &terminalGuard{terminal: w}
	return g, g.flush
}

// Unguarded returns the terminal behind a guard, or w if it has none. It is for the program's own
// escape sequences, around text that has passed SafeText, and for child processes.
func Unguarded(w io.Writer) io.Writer {
	if g, ok := w.(*terminalGuard); ok {
		return g.terminal
	}
	return w
}

func (g *terminalGuard) Write(p []byte) (int, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	text := string(g.partial) + string(p)
	end := completeLength(text)
	g.partial = []byte(text[end:])
	if _, err := io.WriteString(g.terminal, escapeRunes(text[:end], actsOnTerminal)); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (g *terminalGuard) flush() {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, _ = io.WriteString(g.terminal, SafeText(string(g.partial))) // there is nowhere to report a failure
	g.partial = nil
}

// completeLength returns the length of text without an incomplete character at its end.
func completeLength(text string) int {
	for i := len(text) - 1; i >= max(0, len(text)-utf8.UTFMax); i-- {
		if utf8.RuneStart(text[i]) && !utf8.FullRuneInString(text[i:]) {
			return i
		}
	}
	return len(text)
}

// actsOnTerminal reports whether the guard escapes r. It keeps line ends, tabs, and the joiners
// that emoji and several scripts need.
func actsOnTerminal(r rune) bool {
	const zeroWidthNonJoiner, zeroWidthJoiner = '\u200c', '\u200d'
	return isUnsafe(r) && r != '\n' && r != '\t' && r != zeroWidthNonJoiner && r != zeroWidthJoiner
}
