package clitest

import (
	"strings"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

// A Buffer collects output, and is safe for concurrent use.
type Buffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Squeeze collapses every run of spaces, so that a test does not depend on column widths.
func Squeeze(s string) string {
	lines := strings.Split(s, "\n")
	for i, l := range lines {
		lines[i] = strings.Join(strings.Fields(l), " ")
	}
	return strings.Join(lines, "\n")
}

// EraseLine is what a progress bar writes to clear its line.
const EraseLine = "\r\x1b[K"

// AwaitDrawing advances the virtual time of a synctest bubble until progress bars have been drawn.
func AwaitDrawing() {
	time.Sleep(time.Minute)
	synctest.Wait()
}
