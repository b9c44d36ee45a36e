package quorum

import (
	"maps"
	"time"
)

// A snapshot goes to a learner in one message, which for a large cluster takes longer than the learner
// waits for a response. It keeps asking meanwhile, and asks other voters too.

// snapshotBytesPerTick is the slowest transfer, 4 MiB/s, during which no second copy is sent.
const snapshotBytesPerTick = 4 << 20 / int(time.Second/tickInterval)

// tailFor returns the committed log from next on. It is empty while a snapshot may be on its way to
// the learner.
func (m *Member) tailFor(who Identity, next uint64) (*Tail, error) {
	maps.DeleteFunc(m.snapshotsSent, func(_ snapshotRequest, until uint64) bool { return until <= m.ticks })
	request := snapshotRequest{who: who, next: next}
	if _, sent := m.snapshotsSent[request]; sent {
		return &Tail{Commit: m.hard.Commit}, nil
	}
	tail, err := m.committedView().read(next)
	if err == nil && tail.Snapshot != nil {
		if m.snapshotsSent == nil {
			m.snapshotsSent = make(map[snapshotRequest]uint64)
		}
		m.snapshotsSent[request] = m.ticks + uint64(len(tail.Snapshot)/snapshotBytesPerTick)
	}
	return tail, err
}

// snapshotRequest is a learner's fetch that a snapshot has answered.
type snapshotRequest struct {
	who  Identity
	next uint64
}

// offer keeps a tail for Work, unless one waits already that has content.
func (f *learnerState) offer(t *Tail) {
	if f.tail == nil || f.tail.Snapshot == nil && len(f.tail.Batches) == 0 {
		f.tail = t
		f.stage = 0
	}
}
