package compact

import (
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// Retainer decides which batches and records a cleaning keeps. Java: Cleaner.cleanInto.
//
// A record is removed if a later record has the same key, if its transaction was aborted, or if it
// has no key. Tombstones and transaction markers are removed in two passes (KIP-534): one cleaning
// gives their batch a delete horizon, and a cleaning after that time purges them. This gives a
// consumer delete.retention.ms to see them.
//
// A Retainer must see every batch in order, from the first one of the log. If older records were
// hidden from it, purging a tombstone or an abort marker would bring those records back.
type Retainer struct {
	NowMs int64
	// DeleteHorizonMs is the horizon that this cleaning gives to tombstones and markers.
	DeleteHorizonMs int64
	// Start is the offset below which all records are removed.
	Start ids.Offset

	Offsets *OffsetMap
	// MapEnd is the end of the range that Offsets covers. Records from here on are kept.
	MapEnd ids.Offset
	// Producers holds the last write of each active producer.
	Producers map[ids.ProducerID]LastWrite
	Txns      Txns

	// PurgeLimit is the offset from which tombstones and markers must be kept for other replicas.
	PurgeLimit ids.Offset
	// PurgedEnd is set to the offset after each purged tombstone or marker.
	PurgedEnd ids.Offset

	// Keyless counts the records that were removed because they have no key.
	Keyless int64
	// DecodedBytes counts the keys and values that were read, after decompression.
	DecodedBytes int64

	filter    record.Filter
	batch     record.Batch // the batch that the filter is processing
	tombstone bool         // it keeps a tombstone below MapEnd
}

// LastWrite is the last write of an active producer. Java: LastRecord.
type LastWrite struct {
	Offset ids.Offset // last offset of its last data batch, or NoOffset if its epoch has none
	Epoch  ids.ProducerEpoch
}

// MapBatch adds the keys of a batch from an offset on to Offsets, unless its transaction was aborted,
// and advances MapEnd. txns follows the transactions of the batches that are mapped.
func (r *Retainer) MapBatch(b record.Batch, from ids.Offset, txns *Txns) (full bool, err error) {
	aborted, _, err := txns.Observe(b)
	if err != nil {
		return false, err
	}
	if !aborted && !b.Attributes().Control() {
		for rec, err := range b.Records() {
			if err != nil {
				return false, err
			}
			r.DecodedBytes += int64(len(rec.Key) + len(rec.Value))
			if rec.Key != nil && rec.Offset >= from && !r.Offsets.Put(rec.Key, rec.Offset) {
				r.MapEnd = max(r.MapEnd, rec.Offset)
				return true, nil
			}
		}
	}
	r.MapEnd = max(r.MapEnd, b.NextOffset())
	return false, nil
}

// Retained is what a cleaning keeps of a batch.
type Retained struct {
	// Batch is nil if the batch is removed. It is valid until the next call of Retain.
	Batch record.Batch
	// AwaitsPurge is set if Batch has a marker, or a tombstone below MapEnd, that only its delete
	// horizon or PurgeLimit keeps.
	AwaitsPurge bool
}

// Retain returns what is kept of the next batch. last is set for the last batch of the segment that
// is being written.
func (r *Retainer) Retain(b record.Batch, last bool) (Retained, error) {
	aborted, spent, err := r.Txns.Observe(b)
	if err != nil {
		return Retained{}, err
	}
	purged := spent && b.Count() > 0 && r.purges(b, b.LastOffset())
	if !aborted && !purged {
		if r.filter.Keep == nil {
			r.filter.Keep = r.keepRecord
		}
		r.filter.DeleteHorizonMs = r.DeleteHorizonMs
		r.batch = b
		r.tombstone = false
		f, err := r.filter.Apply(b, spent)
		if err != nil || f.Batch != nil {
			return Retained{Batch: f.Batch, AwaitsPurge: spent || r.tombstone}, err
		}
	}
	// The last batch determines the log end offset if its segment becomes the last one. Unlike in
	// Java it is kept for every segment, so that recovery can distinguish a segment that lost its
	// end from one that was cleaned. A new replica needs the batch that begins with new producers.
	if last || r.isLastOfProducer(b) || b.Attributes().NewProducers() {
		return Retained{Batch: b.Emptied()}, nil
	}
	return Retained{}, nil
}

// isLastOfProducer reports whether b is the only record of an active producer's sequence number or
// epoch.
func (r *Retainer) isLastOfProducer(b record.Batch) bool {
	w, active := r.Producers[b.ProducerID()]
	switch {
	case b.ProducerID() < 0 || !active:
		return false
	case w.Offset >= 0:
		return b.LastOffset() == w.Offset
	}
	return b.Attributes().Control() && b.ProducerEpoch() == w.Epoch
}

// keepRecord reports whether to keep a record of r.batch.
func (r *Retainer) keepRecord(rec *record.Record) bool {
	r.DecodedBytes += int64(len(rec.Key) + len(rec.Value))
	switch {
	case rec.Offset < r.Start:
		return false
	case r.batch.Attributes().Control() || rec.Offset >= r.MapEnd:
		return true
	case rec.Key == nil:
		r.Keyless++
		return false
	case rec.Offset < r.Offsets.Last(rec.Key):
		return false
	case rec.Value != nil:
		return true
	case r.purges(r.batch, rec.Offset):
		return false
	}
	r.tombstone = true
	return true
}

// purges reports whether the tombstone or marker at an offset of b is removed, and if so updates
// PurgedEnd.
func (r *Retainer) purges(b record.Batch, offset ids.Offset) bool {
	horizon, set := b.DeleteHorizon()
	if !set || r.NowMs < horizon || offset >= r.PurgeLimit {
		return false
	}
	r.PurgedEnd = offset + 1
	return true
}
