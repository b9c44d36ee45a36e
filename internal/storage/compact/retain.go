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
	NowMs   int64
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
}

// LastWrite is the last write of an active producer. Java: LastRecord.
type LastWrite struct {
	Offset ids.Offset // last offset of its last data batch, or NoOffset if its epoch has none
	Epoch  ids.ProducerEpoch
}

// Decision is what a cleaning does with one batch.
type Decision struct {
	DropRecords      bool // remove all records; otherwise KeepRecord decides for each
	KeepBatch        bool // keep the batch even if it becomes empty
	SetDeleteHorizon bool // the batch is a marker whose transaction has no records left
}

// Decide returns the decision for the next batch. last is set for the last batch of the segment
// that is being written.
func (r *Retainer) Decide(b record.Batch, last bool) (Decision, error) {
	var out Decision
	var err error
	if b.Attributes().Control() {
		out.SetDeleteHorizon, err = r.Txns.ObserveMarker(b)
		if err != nil {
			return out, err
		}
		out.DropRecords = out.SetDeleteHorizon && b.Count() > 0 && r.purges(b, b.LastOffset())
	} else {
		out.DropRecords = r.Txns.ObserveData(b)
	}
	// The last batch determines the log end offset if its segment becomes the last one. Unlike in
	// Java it is kept for every segment, so that recovery can distinguish a segment that lost its
	// end from one that was cleaned.
	out.KeepBatch = last || r.isLastOfProducer(b)
	return out, nil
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

// KeepRecord reports whether to keep a record of a batch for which DropRecords was false.
func (r *Retainer) KeepRecord(b record.Batch, rec *record.Record) bool {
	switch {
	case b.Attributes().Control() || rec.Offset >= r.MapEnd:
		return true
	case rec.Key == nil:
		r.Keyless++
		return false
	case rec.Offset < r.Offsets.Last(rec.Key):
		return false
	}
	return rec.Value != nil || !r.purges(b, rec.Offset)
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
