package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/segment"
)

// outcomes holds the open transactions of a download. The bucket has the outcome of a transaction in
// its indexes, but a log takes it from the marker, which a gap of lost records may have taken.
type outcomes map[ids.ProducerID]openTxn

type openTxn struct {
	first   ids.Offset
	aborted bool
}

// loadOutcomes finds the outcomes of the transactions that an earlier attempt has left open in the log.
func (d *download) loadOutcomes(ctx context.Context) error {
	d.outcomes = outcomes{}
	for _, p := range d.p.Log().ActiveProducers() {
		if !p.InTxn() || p.LastOffset < d.start {
			continue
		}
		_, index, err := d.indexAt(ctx, p.LastOffset)
		if err != nil {
			return fmt.Errorf("reading the outcome of the transaction at offset %d: %w", p.CurrentTxnFirstOffset, err)
		}
		aborted := slices.ContainsFunc(index.AbortedIn(p.LastOffset, p.LastOffset+1), func(a segment.AbortedTxn) bool { return a.ProducerID == p.ID })
		d.outcomes[p.ID] = openTxn{first: p.CurrentTxnFirstOffset, aborted: aborted}
	}
	return nil
}

// follow returns the offset after batches. It fails if the log would give a transaction another outcome
// than the index does, or none by the end of the remote log.
func (o outcomes) follow(batches []byte, index *bucket.Index, remoteEnd ids.Offset) (end ids.Offset, err error) {
	aborted := map[ids.ProducerID][]segment.AbortedTxn{}
	for _, t := range index.AbortedIn(record.Batch(batches).BaseOffset(), remoteEnd) {
		aborted[t.ProducerID] = append(aborted[t.ProducerID], t)
	}
	for len(batches) > 0 {
		var b record.Batch
		if b, batches, err = record.First(batches); err != nil {
			return 0, err
		}
		if err := o.add(b, aborted[b.ProducerID()]); err != nil {
			return 0, err
		}
		end = b.NextOffset()
	}
	if end >= remoteEnd {
		for _, t := range o {
			return 0, errNoMarker(t)
		}
	}
	return end, nil
}

// add takes the next batch. aborted has those transactions of its producer, ordered by marker.
func (o outcomes) add(b record.Batch, aborted []segment.AbortedTxn) error {
	if !b.Attributes().Transactional() || b.Count() == 0 {
		return nil
	}
	t, open := o[b.ProducerID()]
	if b.Attributes().Control() {
		if m, err := b.EndTxnMarker(); err == nil && open && t.aborted == m.Commit {
			return errNoMarker(t)
		}
		delete(o, b.ProducerID())
		return nil
	}
	i, _ := slices.BinarySearchFunc(aborted, b.BaseOffset(), func(a segment.AbortedTxn, o ids.Offset) int { return cmp.Compare(a.LastOffset, o) })
	isAborted := i < len(aborted) && aborted[i].FirstOffset <= b.BaseOffset()
	if open && t.aborted != isAborted {
		return errNoMarker(t)
	}
	if !open {
		t.first = b.BaseOffset()
	}
	o[b.ProducerID()] = openTxn{first: t.first, aborted: isAborted}
	return nil
}

func errNoMarker(t openTxn) error {
	return fmt.Errorf("the bucket has lost the marker of the transaction at offset %d; "+
		"set remote.storage.enable=true to read the records from the bucket, which knows its outcome", t.first)
}
