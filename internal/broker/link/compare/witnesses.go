package compare

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// keysMax bounds each of the two samples of keys.
	keysMax = 512
	// witnessesMax bounds the witnesses of one kind.
	witnessesMax = 256
)

// A witness is a record that the source's cleaner removes or marks once it has compacted up to proves. That is the
// end of a batch.
type witness struct{ offset, proves ids.Offset }

// A kind of witnesses is reached by a cleaner in the order of what they prove.
type kind int

const (
	replaced  kind = iota // a value, which proves the first committed record that replaces it
	void                  // an aborted or keyless record
	tombstone             // it gets a delete horizon first, like the next kind
	spent                 // the marker of a transaction without committed records
	kinds
)

// Witnesses finds out how far the source has compacted a partition. It scans the copy once, for records that
// compaction would remove, and asks the source for a few of them. It takes at most about 50 KB.
type Witnesses struct {
	scanned ids.Offset
	proven  ids.Offset
	byKind  [kinds][]witness // each sorted by proves

	// These have the last value of some keys. recent finds the keys that repeat soon, however few they are.
	// spread has all whose hashes are at most share, and finds those that repeat after millions of others.
	recent, spread map[keyHash]ids.Offset
	share          keyHash
	// writing has the producers whose open transactions have committed records.
	writing map[ids.ProducerID]bool
}

// NewWitnesses returns those of a partition that the source is known to have compacted up to an offset.
func NewWitnesses(compacted ids.Offset) *Witnesses {
	return &Witnesses{
		scanned: compacted,
		proven:  compacted,
		recent:  make(map[keyHash]ids.Offset),
		spread:  make(map[keyHash]ids.Offset),
		share:   math.MaxUint64,
		writing: make(map[ids.ProducerID]bool),
	}
}

// Scanned returns the offset up to which the copy has been scanned.
func (w *Witnesses) Scanned() ids.Offset { return w.scanned }

// Proven returns the offset up to which the source is known to have compacted. No batch spans it.
func (w *Witnesses) Proven() ids.Offset { return w.proven }

// Waiting reports whether Ask has something to ask for.
func (w *Witnesses) Waiting() bool {
	return slices.ContainsFunc(w.byKind[:], func(list []witness) bool { return len(list) > 0 })
}

// Scan reads on in the copy, up to its last stable offset or for about bytesMax.
func (w *Witnesses) Scan(ctx context.Context, p *Partition, stable ids.Offset, bytesMax int) error {
	p.target.stable = stable
	for b, err := range (&cursor{side: p.target, next: w.scanned, end: stable}).all(ctx) {
		if err != nil || b.outcome == undecided || bytesMax <= 0 {
			return err
		}
		if err := w.scanBatch(ctx, b); err != nil {
			return err
		}
		w.scanned = b.NextOffset()
		bytesMax -= len(b.Batch)
	}
	w.scanned = max(w.scanned, stable)
	return nil
}

func (w *Witnesses) scanBatch(ctx context.Context, b *batch) error {
	switch {
	case b.outcome == marker:
		if b.Count() > 0 && !w.writing[b.ProducerID()] {
			w.add(spent, b.BaseOffset(), b)
		}
		delete(w.writing, b.ProducerID())
		return nil
	case b.outcome == committed && b.Attributes().Transactional() && b.Count() > 0:
		w.writing[b.ProducerID()] = true
	}
	for r, err := range b.records(ctx) {
		switch {
		case err != nil:
			return err
		case b.outcome == aborted:
			w.add(void, r.Offset, b)
			return nil
		case r.Key == nil:
			w.add(void, r.Offset, b)
		default:
			w.scanRecord(r, b)
		}
	}
	return nil
}

func (w *Witnesses) scanRecord(r *record.Record, b *batch) {
	key := hashOf(r.Key)
	older, ok := w.recent[key]
	if !ok {
		older, ok = w.spread[key]
	}
	if ok && older < r.Offset { // a batch is scanned again after an error
		w.add(replaced, older, b)
	}
	if r.Value == nil { // its purge would prove nothing about a later record
		w.add(tombstone, r.Offset, b)
		delete(w.recent, key)
		delete(w.spread, key)
		return
	}
	if len(w.recent) >= keysMax {
		clear(w.recent)
	}
	w.recent[key] = r.Offset
	if key <= w.share {
		w.spread[key] = r.Offset
	}
	if len(w.spread) > keysMax {
		w.share /= 2
		maps.DeleteFunc(w.spread, func(key keyHash, _ ids.Offset) bool { return key > w.share })
	}
}

// add adds a witness of a batch, unless that has one of the kind.
func (w *Witnesses) add(k kind, offset ids.Offset, b *batch) {
	list := w.byKind[k]
	if len(list) > 0 && list[len(list)-1].proves >= b.NextOffset() {
		return
	}
	if len(list) >= witnessesMax {
		list = thin(list)
	}
	w.byKind[k] = append(list, witness{offset: offset, proves: b.NextOffset()})
}

// thin keeps at most half of the witnesses, evenly spread, and the last.
func thin(list []witness) []witness {
	last := list[len(list)-1]
	step := (last.proves-list[0].proves)/(witnessesMax/2) + 1
	kept := list[:1]
	for _, next := range list[1:] {
		if next.proves >= kept[len(kept)-1].proves+step || next == last {
			kept = append(kept, next)
		}
	}
	return kept
}

// Ask raises Proven. It fetches one batch for each kind of witness if the source has not compacted further, and
// about ten if it has.
func (w *Witnesses) Ask(ctx context.Context, p *Partition) error {
	for k := range kinds {
		limit := ids.Offset(math.MaxInt64) // the cleaner has not reached the witnesses that prove this much
		for at := 0; len(w.byKind[k]) > 0 && w.byKind[k][0].proves < limit; {
			asked := w.byKind[k][at]
			reached, err := w.ask(ctx, p, k, asked)
			if err != nil {
				return err
			}
			if !reached {
				limit = asked.proves
			}
			open, _ := slices.BinarySearchFunc(w.byKind[k], limit, func(x witness, o ids.Offset) int { return cmp.Compare(x.proves, o) })
			at = open / 2
		}
	}
	return nil
}

// ask fetches one witness from the source. Unless that is untouched, it drops those that are of no more use.
func (w *Witnesses) ask(ctx context.Context, p *Partition, k kind, asked witness) (dropped bool, err error) {
	source := &cursor{side: p.source, next: asked.offset, end: asked.offset + 1, maxBytes: 1}
	b, err := source.peek(ctx)
	if err != nil {
		return false, err
	}
	if source.start > asked.offset {
		w.forgetBelow(source.start)
		return true, nil
	}
	has, err := b.has(ctx, asked.offset)
	marked := has && k >= tombstone && b.Attributes().HasDeleteHorizon()
	if err != nil || has && !marked {
		return false, err
	}
	w.proven = max(w.proven, asked.proves)
	w.forgetBelow(0)
	return true, nil
}

// forgetBelow drops the witnesses that prove nothing new, and those below the source's log start offset. Retention
// has deleted these, so they prove only that nothing below that offset can be compacted ahead of the source.
func (w *Witnesses) forgetBelow(start ids.Offset) {
	for _, list := range w.byKind {
		for _, x := range list {
			if x.proves <= start {
				w.proven = max(w.proven, x.proves)
			}
		}
	}
	for k, list := range w.byKind {
		w.byKind[k] = slices.DeleteFunc(list, func(x witness) bool { return x.proves <= w.proven || x.offset < start })
	}
}
