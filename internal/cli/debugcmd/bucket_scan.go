package debugcmd

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A scannedBatch is a batch of a remote log, and where it is. It is valid until the scan goes on.
type scannedBatch struct {
	record.Batch
	key      string
	position int64
	aborted  bool
}

// scan yields the batches that end above an offset. It skips the segments and blocks that have no
// timestamp from since on, and stops after an error.
func (r *bucketReader) scan(l *remoteLog, from ids.Offset, since int64) iter.Seq2[scannedBatch, error] {
	return func(yield func(scannedBatch, error) bool) {
		s := &scanner{reader: r, partition: l.commit.Partition, from: from, since: since, yield: yield}
		for segment, err := range r.SegmentsSince(r.ctx, l.manifest, from, since) {
			if err == nil {
				err = s.segment(segment)
			}
			if err != nil {
				yield(scannedBatch{}, err)
			}
			if err != nil || s.stopped {
				return
			}
		}
	}
}

type scanner struct {
	reader    *bucketReader
	partition bucket.Partition
	from      ids.Offset
	since     int64
	yield     func(scannedBatch, error) bool

	stopped bool   // yield has returned false
	buf     []byte // the current block
}

func (s *scanner) segment(segment bucket.Segment) error {
	index, err := s.reader.Index(s.reader.ctx, s.partition, segment)
	if err != nil {
		return err
	}
	key := s.partition.ObjectName(segment)
	for _, block := range index.Blocks[index.BlockAt(s.from):] {
		if block.MaxTimestamp < s.since {
			continue
		}
		if s.buf, err = s.reader.Block(s.reader.ctx, s.partition, segment, block, s.buf); err != nil {
			return err
		}
		if err := s.block(key, block.Position, index.AbortedIn(block.Base, block.End)); err != nil || s.stopped {
			return err
		}
	}
	return nil
}

// block yields the batches in buf. aborted is ordered by marker.
func (s *scanner) block(key string, position int64, aborted []segment.AbortedTxn) error {
	byProducer := map[ids.ProducerID][]segment.AbortedTxn{}
	for _, t := range aborted {
		byProducer[t.ProducerID] = append(byProducer[t.ProducerID], t)
	}
	for data := s.buf; len(data) > 0 && !s.stopped; {
		batch, rest, err := record.First(data)
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", key, position, err)
		}
		if batch.NextOffset() > s.from {
			aborted := batch.Attributes().Transactional() && covers(byProducer[batch.ProducerID()], batch.BaseOffset())
			s.stopped = !s.yield(scannedBatch{Batch: batch, key: key, position: position, aborted: aborted}, nil)
		}
		data, position = rest, position+int64(len(batch))
	}
	return nil
}

// covers reports whether an offset is in one of a producer's transactions, which are in order.
func covers(txns []segment.AbortedTxn, o ids.Offset) bool {
	i, _ := slices.BinarySearchFunc(txns, o, func(t segment.AbortedTxn, o ids.Offset) int { return cmp.Compare(t.LastOffset, o) })
	return i < len(txns) && txns[i].FirstOffset <= o
}
