package log

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/producer"
)

// AppendCopied appends whole batches that a link has fetched from another cluster. It keeps their
// offsets, and sets their leader epoch in place. Errors are as for AppendAsFollower.
func (l *Log) AppendCopied(batches []byte, epoch ids.LeaderEpoch) (Appended, error) {
	if err := checkFollowerBatches(batches, nil, l.EndOffset()); err != nil {
		return Appended{}, fmt.Errorf("appending to %s: %w", l.tp, err)
	}
	for rest := batches; len(rest) > 0; {
		b := record.Batch(rest)
		b.SetLeaderEpoch(epoch)
		rest = rest[b.SizeBytes():]
	}
	return l.appendWhole(batches, false) // every replica gets the same gaps
}

// separateProducersLocked marks b if it is the first batch of this cluster's own after copied ones.
// The other cluster has given out the same producer ids, so a batch could otherwise pass for a
// duplicate of a stranger's. Every replica and every recovery forgets the producers at that mark.
func (l *Log) separateProducersLocked(b record.Batch) {
	linkEnd := l.config.Load().LinkEnd
	first := linkEnd > 0 && l.EndOffset() <= linkEnd
	b.SetNewProducers(first)
	if first {
		l.mu.producers.Forget()
	}
}

// OpenTxnsAt returns the producers whose transactions would be open if the log ended at an offset, and the
// last stable offset then. There are none if the segments do not cover that offset.
func (l *Log) OpenTxnsAt(o ids.Offset) (open []ids.ProducerID, stable ids.Offset, err error) {
	stable = o
	snapshot, err := l.ProducersAt(o)
	if err != nil || snapshot == nil {
		return nil, stable, err
	}
	all, err := producer.InspectSnapshot(snapshot)
	for _, p := range all {
		if p.InTxn() {
			open = append(open, p.ID)
			stable = min(stable, p.CurrentTxnFirstOffset)
		}
	}
	return open, stable, err
}
