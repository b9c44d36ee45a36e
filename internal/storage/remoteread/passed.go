package remoteread

import (
	"slices"
	"time"
)

// passedBytesMax bounds the blocks that stay on disk after every reader has passed them. The kernel
// never writes out so few. A long read would otherwise leave it gigabytes, and the logs' syncs would
// wait behind them for seconds.
const passedBytesMax = 128 << 20

// passedBlocks has the blocks on disk that were read to their end, oldest first.
type passedBlocks struct {
	queue []passedBlock
	bytes int64
}

type passedBlock struct {
	*block
	at time.Time
}

// passLocked notes that a block was read to its end, and drops older ones that no reader is heading for.
func (r *Reader) passLocked(b *block) {
	p := &r.mu.passed
	p.queue = append(p.queue, passedBlock{block: b, at: b.used})
	p.bytes += b.charge()
	for p.bytes > passedBytesMax {
		oldest := p.queue[0]
		p.queue[0] = passedBlock{}
		p.queue = p.queue[1:]
		p.bytes -= oldest.charge()
		behind := func(s *stream) bool { return s.bytes > 0 && s.next < oldest.End }
		if oldest.used.Equal(oldest.at) && !slices.ContainsFunc(oldest.owner.streams, behind) {
			r.dropLocked(oldest.block)
		}
	}
}
