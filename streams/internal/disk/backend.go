package disk

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/moldau/moldau/streams/internal/state"
)

const (
	// maxBatchBytes is below the size at which Pebble panics.
	maxBatchBytes = 2<<30 - 1<<20
	// batchEntryBytes is the most that a batch needs for an entry beside its bytes.
	batchEntryBytes = 11
)

// backend implements state.Backend on the keys in [prefix, end).
type backend struct {
	engine      *engine
	catalogKey  []byte
	prefix, end []byte
	checkpoint  atomic.Pointer[[]byte] // nil until the partition is in the catalog
	dropped     bool                   // guarded by engine.mu
}

func (b *backend) use(call func() error) error {
	b.engine.mu.RLock()
	defer b.engine.mu.RUnlock()
	if b.dropped {
		return errDropped
	}
	return b.engine.useLocked(call)
}

func (b *backend) Get(key []byte) (value []byte, err error) {
	err = b.use(func() error {
		stored, closer, err := b.engine.db.Get(slices.Concat(b.prefix, key))
		if err == pebble.ErrNotFound {
			return nil
		}
		if err != nil {
			return err
		}
		value = bytes.Clone(stored)
		return closer.Close()
	})
	return value, err
}

func (b *backend) Scan(from, to []byte, visit func(key, value []byte) bool) error {
	return b.use(func() (err error) {
		if to != nil && bytes.Compare(from, to) >= 0 {
			return nil
		}
		bounds := pebble.IterOptions{LowerBound: slices.Concat(b.prefix, from), UpperBound: b.end}
		if to != nil {
			bounds.UpperBound = slices.Concat(b.prefix, to)
		}
		it, err := b.engine.db.NewIter(&bounds)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, it.Close()) }()
		for ok := it.First(); ok; ok = it.Next() {
			value, err := it.ValueAndErr()
			if err != nil || !callVisitor(visit, it.Key()[len(b.prefix):], value) {
				return err
			}
		}
		return nil
	})
}

// visitorPanic marks a panic of the caller's function, which says nothing about the database.
type visitorPanic struct{ value any }

func callVisitor(visit func(key, value []byte) bool, key, value []byte) bool {
	defer func() {
		if r := recover(); r != nil {
			panic(visitorPanic{r})
		}
	}()
	return visit(key, value)
}

func (b *backend) Apply(writes []state.Pair, checkpoint []byte) error {
	entries := int64(len(writes) + 1)
	size := entries*int64(len(b.prefix)) + int64(len(b.catalogKey)+len(checkpoint))
	for _, w := range writes {
		size += int64(len(w.Key) + len(w.Value))
	}
	batchBytes := size + (entries+2)*batchEntryBytes
	if batchBytes > maxBatchBytes {
		return fmt.Errorf("a commit writes %d bytes to one partition of a store, and the limit is %d; lower CommitInterval or MemoryBudget", batchBytes, maxBatchBytes)
	}
	return b.engine.write(size+entries*memTableEntryBytes, func() error {
		return b.use(func() error { return b.commit(writes, checkpoint, int(batchBytes)) })
	})
}

func (b *backend) commit(writes []state.Pair, checkpoint []byte, batchBytes int) error {
	batch := b.engine.db.NewBatchWithSize(batchBytes)
	defer batch.Close()
	if err := batch.Set(b.catalogKey, slices.Concat(b.prefix, checkpoint), nil); err != nil {
		return err
	}
	for _, w := range writes {
		var op *pebble.DeferredBatchOp
		if keyBytes := len(b.prefix) + len(w.Key); w.Value == nil {
			op = batch.DeleteDeferred(keyBytes)
		} else {
			op = batch.SetDeferred(keyBytes, len(w.Value))
			copy(op.Value, w.Value)
		}
		copy(op.Key[copy(op.Key, b.prefix):], w.Key)
		if err := op.Finish(); err != nil {
			return err
		}
	}
	if err := batch.Commit(pebble.NoSync); err != nil {
		return err
	}
	b.setCheckpoint(checkpoint)
	return nil
}

func (b *backend) setCheckpoint(checkpoint []byte) {
	kept := append([]byte(nil), checkpoint...)
	b.checkpoint.Store(&kept)
}

func (b *backend) Checkpoint() (checkpoint []byte, err error) {
	err = b.use(func() error {
		if kept := b.checkpoint.Load(); kept != nil {
			checkpoint = *kept
		}
		return nil
	})
	return checkpoint, err
}
