package streams

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"iter"
	"time"

	"github.com/moldau/moldau/streams/internal/query"
	"github.com/moldau/moldau/streams/internal/runtime"
	"github.com/moldau/moldau/streams/internal/task"
)

// TableView is a read-only copy of a compacted topic, for a service that runs no topology. It has
// the last committed value of each key. It joins no group and writes nothing to the brokers, so it
// needs only Read on the topic. Its methods are safe for concurrent use.
type TableView[K, V any] struct {
	value    Serde[V]
	instance *runtime.Instance
	rows     *TableQuery[K, rawValue]

	running context.Context // ends with Run, and has the reason as its cause
	stop    context.CancelCauseFunc
}

// tableViewName stands for the application's name in client IDs, logs and registry subjects.
const tableViewName = "streams-table-view"

// NewTableView returns a view of topic that is ready to run. It does no I/O, and takes the options
// [Brokers], [ClientOptions], [Logger], [MemoryBudget] and [StateDir].
//
// Without StateDir the whole table is on the heap, and is read at every start. With it, the table is
// on disk, and a start reads only what is new.
func NewTableView[K, V any](topic Topic[K, V], opts ...Option) (*TableView[K, V], error) {
	cfg, err := newClientConfig(tableViewName, opts, func(c *config) { c.StateDir, c.MemoryBytes = "", 0 })
	if err = errors.Join(err, specOf(topic).check()); err != nil {
		return nil, err
	}
	var storeOpts []StoreOption
	if cfg.StateDir == "" {
		storeOpts = append(storeOpts, InMemory())
	}
	// Keys are stored as their serde writes them, so another serde needs another store.
	store := fmt.Sprintf("view-%08x", crc32.ChecksumIEEE([]byte(layoutOf("key", topic.key))))
	raw := NewTopic[K, rawValue](topic.name, topic.key, rawValueSerde{}).WithRecordTime(anyTime)
	if cfg.Topology, err = build(tableViewName, func(b *Builder) { GlobalTableFrom(b, raw, store, storeOpts...) }); err != nil {
		return nil, err
	}
	cfg.TableView = true
	v := &TableView[K, V]{value: topic.value, instance: runtime.New(cfg)}
	v.running, v.stop = context.WithCancelCause(context.Background())
	v.rows, err = QueryTable[K, rawValue]((*State)(query.NewHandle(cfg.Topology, v.instance)), store)
	return v, err
}

// anyTime keeps a record from failing for its timestamp, which means nothing to a view.
func anyTime[K any](SourceRecord[K, rawValue]) (time.Time, error) { return time.UnixMilli(0), nil }

// Run follows the topic until ctx ends, and then returns nil. It can be called once.
//
// It waits for brokers that cannot be reached. It reads the topic anew if that was created again,
// or may have dropped tombstones that the view has not seen. It returns an error if the topic does
// not exist, is not compacted or may not be read, and a [*RecordError] for a key that does not decode.
func (v *TableView[K, V]) Run(ctx context.Context) error {
	err := v.instance.Run(ctx)
	if failed, ok := errors.AsType[*task.RecordError](err); ok {
		err = (*RecordError)(failed)
	}
	switch {
	case errors.Is(err, runtime.ErrRunBefore):
	case err == nil:
		v.stop(ErrUnavailable)
	default:
		v.stop(err)
	}
	return err
}

// CatchUp returns nil once the view has all records that were committed before the call. For that it
// waits for the brokers, and for the transactions that are open in the topic. If Run has returned, it
// returns Run's error, or else [ErrUnavailable].
//
// Call it at the start, before the service reports that it is ready; after a write, to read that
// write; or with a deadline, as a health check.
func (v *TableView[K, V]) CatchUp(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(v.running, func() { cancel(context.Cause(v.running)) })()
	return v.instance.CatchUp(ctx)
}

// Get returns the value of key, and whether it has one. It returns [ErrUnavailable] until the view
// has read the topic to its end, also when it reads it anew, and after Run has returned. A value that
// does not decode is an error for its key alone.
func (v *TableView[K, V]) Get(key K) (value V, found bool, err error) {
	raw, found, err := v.rows.Get(key)
	if found {
		value, err = decodeRawValue(v.value, raw)
	}
	return value, found && err == nil, err
}

// All yields the keys and values in the order of the keys' bytes. It ends after an error.
func (v *TableView[K, V]) All() iter.Seq2[Pair[K, V], error] {
	return func(yield func(Pair[K, V], error) bool) {
		for row, err := range v.rows.All() {
			pair := Pair[K, V]{Key: row.Key}
			if err == nil {
				pair.Value, err = decodeRawValue(v.value, row.Value)
			}
			if !yield(pair, err) || err != nil {
				return
			}
		}
	}
}
