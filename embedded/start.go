package embedded

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"time"
)

// TB is the part of [testing.TB] that [Start] uses. It keeps package testing out of programs.
type TB interface {
	Cleanup(func())
	Errorf(format string, args ...any)
	Failed() bool
	Fatalf(format string, args ...any)
	Helper()
	Logf(format string, args ...any)
}

// startTimeout is far above any start that succeeds, even under the race detector.
const startTimeout = 2 * time.Minute

// Start starts a cluster for a test, as [New] does, and fails the test if it cannot. The cluster is
// closed when the test ends. If the test has failed by then, the logs of the nodes are added to its
// output.
func Start(t TB, opts ...Option) *Cluster {
	t.Helper()
	logs := new(logTail)
	t.Cleanup(func() {
		t.Helper()
		if text := logs.String(); t.Failed() && text != "" {
			t.Logf("logs of the embedded cluster:\n%s", text)
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	c, err := New(ctx, append([]Option{Logger(slog.New(slog.NewTextHandler(logs, nil)))}, opts...)...)
	if err != nil {
		t.Fatalf("%v", err)
		return nil
	}
	t.Cleanup(func() {
		t.Helper()
		if err := c.Close(); err != nil {
			t.Errorf("%v", err)
		}
		c = nil // package testing keeps this function until all parallel tests have ended
	})
	return c
}

// logTailBytes is how much of the most recent log output a failed test shows at least.
const logTailBytes = 256 << 10

// logTail keeps the last lines that were written to it.
type logTail struct {
	mu        sync.Mutex
	text      []byte
	truncated bool
}

func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.text) > 2*logTailBytes {
		cut := bytes.LastIndexByte(l.text[:len(l.text)-logTailBytes], '\n') + 1
		l.text, l.truncated = append(l.text[:0], l.text[cut:]...), true
	}
	l.text = append(l.text, line...)
	return len(line), nil
}

func (l *logTail) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncated {
		return "(earlier lines were dropped)\n" + string(l.text)
	}
	return string(l.text)
}
