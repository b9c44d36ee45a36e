package server

import (
	"sync/atomic"
	"testing"
	"time"
)

// countedWrites counts what its transport writes.
type countedWrites struct {
	transport
	n atomic.Int32
}

func (w *countedWrites) write(p []byte, more bool) error {
	w.n.Add(1)
	return w.transport.write(p, more)
}

// Answers to a peer that has many requests on their way share writes, and none waits until much else has been read.
func TestRealAnswersAreGathered(t *testing.T) {
	const (
		frameBytes = 32 << 10
		frames     = 50
		ahead      = 8                                // frames that the system's buffers hold
		far        = 2 + aheadBytesMax/frameBytes + 1 // is served after the second answer has left
	)
	var writes countedWrites
	sent, second := make(chan struct{}), make(chan struct{})
	h := startTCP(t, DefaultConfig(), func(x *Exchange) {
		switch x.CorrelationID {
		case 0:
			writes.transport, x.Conn.io = x.Conn.io, &writes
			select {
			case <-sent:
			case <-time.After(time.Second): // smaller buffers: less is shown
			}
		case far:
			select {
			case <-second:
			case <-time.After(time.Minute):
				t.Errorf("request %d is served and the answer to the second one has not left", far)
			}
		default:
			time.Sleep(time.Millisecond) // for the system to pass on what follows
		}
		x.ReplyBody(x.Buffer(), nil)
	})
	nc := h.dial()
	go func() {
		for i := range int32(frames) {
			if i == ahead {
				close(sent)
			}
			nc.Write(request(keyProduce, 1, i, pattern(frameBytes))) // an error leaves the answers out
		}
	}()
	for i := range int32(frames) {
		wantAnswer(t, nc, i, "")
		if i == 1 {
			close(second)
		}
	}
	if writes := writes.n.Load(); writes == 0 || writes > frames/2 {
		t.Errorf("%d answers left in %d writes", frames, writes)
	}
	nc.Close()
	h.stop()
}
