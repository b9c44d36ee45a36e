package display

import (
	"bytes"
	"fmt"
	"io"
	"sync"
)

// lineMax is the longest line that is written as one.
const lineMax = 64 << 10

// A PrefixedWriter starts each line with a prefix. It belongs to one goroutine.
type PrefixedWriter struct {
	mu     *sync.Mutex
	w      io.Writer
	prefix string
	line   []byte // what has no end yet
}

// NewPrefixedWriter returns a writer to w. Writers that have the same mu share w, one line at a time.
func NewPrefixedWriter(mu *sync.Mutex, w io.Writer, prefix string) *PrefixedWriter {
	return &PrefixedWriter{mu: mu, w: w, prefix: prefix}
}

// Write keeps a line until it has ended.
func (p *PrefixedWriter) Write(b []byte) (int, error) {
	n := len(b)
	for len(b) > 0 {
		end := bytes.IndexByte(b, '\n')
		if end < 0 {
			p.line = append(p.line, b...)
			if len(p.line) > lineMax {
				p.Flush()
			}
			break
		}
		p.line = append(p.line, b[:end]...)
		p.writeLine()
		b = b[end+1:]
	}
	return n, nil
}

// Flush writes what is there as a line.
func (p *PrefixedWriter) Flush() {
	if len(p.line) > 0 {
		p.writeLine()
	}
}

func (p *PrefixedWriter) writeLine() {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.w, "%s%s\n", p.prefix, p.line)
	p.line = p.line[:0]
}
