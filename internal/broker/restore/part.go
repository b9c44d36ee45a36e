package restore

import (
	"context"
	"fmt"
	"iter"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/epoch"
	"github.com/moldau/moldau/internal/storage/producer"
	"github.com/moldau/moldau/internal/storage/segment"
)

// A part is a partition of a restore point. Its log consists of segments, the tail and added batches.
// One goroutine uses it at a time.
type part struct {
	bucket.PointPartition
	source *bucket.Bucket
	topic  *topic
	key    bucket.Partition

	// pieces has the content of each piece of the tail, or nil where that is not in memory.
	pieces [][]byte
	kept   bool // pieces stay in memory between two passes

	// The other fields are set by scan.
	segments   []bucket.Segment // those that end above Start, each with a Source relative to source
	tailFrom   ids.Offset       // the tail's batches below it are in the manifest
	compaction bucket.Compaction
	epochs     []epoch.Entry
	producers  producer.State
	aborted    []segment.AbortedTxn // those whose marker is in the tail or added
	bytes      int64
	oldestMs   int64 // the time from which the first segment ages

	// added follows End. It has markers, or the records of a log that was rewritten.
	added []record.Batch
	// problem is why the partition cannot be restored, if trying again will not help.
	problem error
}

func (p *part) name() ids.TopicPartition {
	return ids.TopicPartition{Topic: p.topic.Name, Partition: p.key.Number}
}

func inconsistent(format string, args ...any) error {
	return fmt.Errorf("%w: %s", bucket.ErrDamaged, fmt.Sprintf(format, args...))
}

// scan reads the manifest and the tail, and finds the state of the log at End.
func (p *part) scan(ctx context.Context) error {
	if p.Start == p.End {
		return nil
	}
	if err := p.readManifest(ctx); err != nil {
		return err
	}
	for b, err := range p.tail(ctx) {
		if err != nil {
			return err
		}
		if b.NextOffset() > p.Start {
			p.noteBatch(b)
		}
		p.apply(b)
	}
	return nil
}

func (p *part) readManifest(ctx context.Context) (err error) {
	area := p.source.In(p.Area)
	m := bucket.EmptyManifest(p.key, 0)
	if !p.Manifest.IsZero() {
		if m, err = area.Manifest(ctx, p.key, p.Manifest); err != nil {
			return err
		}
	}
	tailBase := p.End
	if len(p.Tail) > 0 {
		tailBase = p.Tail[0].Base
	}
	if m.End > p.End || tailBase > max(m.End, p.Start) {
		return inconsistent("it has the offsets %d to %d, but its manifest ends at %d and its tail begins at %d", p.Start, p.End-1, m.End, tailBase)
	}
	p.tailFrom = max(m.End, tailBase)
	if m.Producers != nil && p.tailFrom == m.End { // after a gap, its transactions may have ended unseen
		if err := p.producers.Decode(m.Producers, m.End); err != nil {
			return inconsistent("%v", err)
		}
	}
	if m.End <= p.Start {
		return nil
	}
	p.epochs = append(p.epochs, m.Epochs...)
	// A copy was read while its log was being compacted, so none of it is known to be clean.
	if p.Area == bucket.Tiered {
		p.compaction = m.Compaction
	}
	return p.listSegments(ctx, area, m)
}

func (p *part) listSegments(ctx context.Context, area *bucket.Bucket, m *bucket.Manifest) error {
	for s, err := range area.Segments(ctx, m, p.Start) {
		if err != nil {
			return err
		}
		if !s.Borrowed() {
			s.Source = bucket.Source{Area: p.Area, Topic: p.key.Topic}
		}
		p.segments = append(p.segments, s)
		p.bytes += s.Bytes
	}
	if len(p.segments) == 0 || p.segments[0].Base > p.Start {
		return inconsistent("it begins at offset %d, but its manifest at %d", p.Start, m.Start)
	}
	p.oldestMs = p.segments[0].MaxTimestamp
	if p.oldestMs < 0 {
		p.oldestMs = p.segments[0].UploadedMs
	}
	return nil
}

// noteBatch accounts for a batch that the restored log will have.
func (p *part) noteBatch(b record.Batch) {
	if p.bytes == 0 {
		p.oldestMs = b.MaxTimestamp()
	}
	p.bytes += int64(len(b))
	if b.LeaderEpoch() > p.lastEpoch() {
		p.epochs = append(p.epochs, epoch.Entry{Epoch: b.LeaderEpoch(), Start: b.BaseOffset()})
	}
}

// apply updates the producers and their transactions.
func (p *part) apply(b record.Batch) {
	ended := p.producers.Update(b, b.BaseOffset())
	if ended == nil {
		return
	}
	p.producers.CompleteBelow(b.NextOffset())
	if ended.Aborted {
		p.aborted = append(p.aborted, ended.Txn)
	}
}

func (p *part) lastEpoch() ids.LeaderEpoch {
	if len(p.epochs) == 0 {
		return ids.NoLeaderEpoch
	}
	return p.epochs[len(p.epochs)-1].Epoch
}

// end returns the offset after the added batches.
func (p *part) end() ids.Offset {
	if len(p.added) == 0 {
		return p.End
	}
	return p.added[len(p.added)-1].NextOffset()
}

// add appends a batch, which gets its leader epoch when it is written.
func (p *part) add(b record.Batch) {
	b.SetBaseOffset(p.end())
	p.added = append(p.added, b)
	p.bytes += int64(len(b))
	p.apply(b)
}

// empty drops all records, so that the log begins at its end.
func (p *part) empty() {
	end := p.end()
	at := bucket.PointPartition{Start: end, End: end, LeaderEpoch: p.LeaderEpoch}
	*p = part{PointPartition: at, source: p.source, topic: p.topic, key: p.key}
}

// tail yields the batches of the tail that the manifest lacks, and stops after an error.
func (p *part) tail(ctx context.Context) iter.Seq2[record.Batch, error] {
	return func(yield func(record.Batch, error) bool) {
		for i, piece := range p.Tail {
			if piece.End <= p.tailFrom {
				continue
			}
			batches, err := p.readPiece(ctx, i)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, b := range batches {
				if !yield(b, nil) {
					return
				}
			}
		}
	}
}

// readPiece returns the batches of a piece that the manifest lacks.
func (p *part) readPiece(ctx context.Context, i int) (wanted []record.Batch, err error) {
	piece, content := p.Tail[i], p.pieces[i]
	if content == nil {
		if content, err = p.source.In(p.TailArea()).Piece(ctx, p.key.Topic, piece, nil); err != nil {
			return nil, err
		}
	}
	batches, err := splitBatches(content)
	if err != nil {
		return nil, err
	}
	next := max(piece.Base, p.tailFrom)
	for _, b := range batches {
		if b.NextOffset() <= p.tailFrom {
			continue
		}
		beginsLog := next <= p.Start && len(wanted) == 0
		if b.BaseOffset() < next && !beginsLog {
			return nil, inconsistent("in its tail, a batch at offset %d follows offset %d", b.BaseOffset(), next-1)
		}
		next = b.NextOffset()
		wanted = append(wanted, b)
	}
	if next != piece.End {
		return nil, inconsistent("the piece of its tail that must end at offset %d ends at %d", piece.End, next)
	}
	return wanted, nil
}

// splitBatches also verifies their checksums.
func splitBatches(content []byte) (batches []record.Batch, err error) {
	for len(content) > 0 {
		var b record.Batch
		if b, content, err = record.First(content); err != nil {
			return nil, inconsistent("%v", err)
		}
		if !b.CheckCRC() {
			return nil, inconsistent("the batch at offset %d fails its checksum", b.BaseOffset())
		}
		batches = append(batches, b)
	}
	return batches, nil
}
