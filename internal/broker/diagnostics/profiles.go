package diagnostics

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"runtime/pprof"
	"time"

	"github.com/moldau/moldau/internal/kafka/debugapi"
)

// writeProfile writes stacks with counts. No profile has the contents of memory.
func writeProfile(ctx context.Context, w io.Writer, req debugapi.Request) error {
	switch req.Part {
	case debugapi.PartGoroutines:
		return writeGoroutines(w)
	case debugapi.PartHeap:
		return pprof.Lookup("heap").WriteTo(w, 0)
	}
	return writeCPU(ctx, w, time.Duration(req.CPUMs)*time.Millisecond)
}

// writeGoroutines groups equal stacks, and leaves out their labels. The full dump would print the
// arguments of functions, and stop the process while it does.
func writeGoroutines(w io.Writer) error {
	var text bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&text, 1); err != nil {
		return err
	}
	for line := range bytes.Lines(text.Bytes()) {
		if bytes.HasPrefix(line, []byte("# labels:")) {
			continue
		}
		if _, err := w.Write(line); err != nil {
			return err
		}
	}
	return nil
}

func writeCPU(ctx context.Context, w io.Writer, length time.Duration) error {
	if length <= 0 || length > debugapi.CPUProfileMax {
		return fmt.Errorf("a CPU profile takes from 1ms to %v, not %v", debugapi.CPUProfileMax, length)
	}
	if err := pprof.StartCPUProfile(w); err != nil {
		return fmt.Errorf("%w; try again when the other profile has ended", err)
	}
	defer pprof.StopCPUProfile()
	select {
	case <-time.After(length):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
