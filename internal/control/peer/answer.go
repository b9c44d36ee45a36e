package peer

import (
	"fmt"
	"io"
	"sync"

	"github.com/moldau/moldau/internal/base/checksum"
)

const (
	// pooledBytesMin is from which size on the memory of an answer is used again.
	pooledBytesMin = 64 << 10
	// pooledBytesStep is what the size of such memory is rounded up to.
	pooledBytesStep = 256 << 10
)

// Memory is what a large answer was read into. A small one has none, which is nil.
type Memory struct {
	b    []byte
	sums checksum.Sums
}

// memories are those that nobody uses any more.
var memories sync.Pool

// Sums returns the checksums of the answer, as it came; nil for a small one.
func (m *Memory) Sums() *checksum.Sums {
	if m == nil {
		return nil
	}
	return &m.sums
}

// Release says that nothing of the answer is used any more, and its memory may serve for another.
func (m *Memory) Release() {
	if m != nil {
		m.sums.Reset()
		memories.Put(m)
	}
}

// receiveAnswer reads a frame that a node sends which has proved to be one: its length is believed, up to the limit.
func receiveAnswer(r io.Reader, limit int) (frame []byte, memory *Memory, err error) {
	n, err := receiveLength(r, limit)
	if err != nil {
		return nil, nil, err
	}
	if n < pooledBytesMin {
		frame = make([]byte, n)
		_, err = io.ReadFull(r, frame)
	} else {
		memory = takeMemory(n)
		frame = memory.b[:n]
		err = memory.sums.Read(r, frame)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("receiving a frame of %d bytes: %w", n, noEOF(err))
	}
	return frame, memory, nil
}

func takeMemory(n int) *Memory {
	if m, ok := memories.Get().(*Memory); ok && len(m.b) >= n {
		return m
	}
	return &Memory{b: make([]byte, (n+pooledBytesStep-1)/pooledBytesStep*pooledBytesStep)}
}
