package streams

import (
	"iter"
	"slices"
	"time"

	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/window"
)

// WindowQuery reads a windowed aggregation of any kind, or a [WindowStore]. It sees the windows that
// have not expired, open ones too.
type WindowQuery[K, V any] struct {
	query storeQuery[K]
	codec windowCodec[K, V]
}

// QueryWindows returns the query of the named store. K is the type of the keys without their
// windows. The query stays valid across rebalances, and can be made before the application runs.
func QueryWindows[K, V any](s *State, name string) (*WindowQuery[K, V], error) {
	q, codec, err := findStore[windowCodec[K, V], K, V](s, name, "window")
	if err != nil {
		return nil, err
	}
	q.key = codec.key
	return &WindowQuery[K, V]{q, codec}, nil
}

// Fetch returns the windows of key that overlap the time from from to to, both included, in the
// order of their ends. With the same time for both, it returns the windows that contain that time.
func (q *WindowQuery[K, V]) Fetch(key K, from, to time.Time) ([]Pair[Windowed[K], V], error) {
	var rows []window.Row
	err := q.query.read(key, func(r state.Reader, key []byte) {
		rows = slices.Collect(q.reader(r).Fetch(key, from.UnixMilli(), to.UnixMilli()))
	})
	if err != nil {
		return nil, err
	}
	pairs := make([]Pair[Windowed[K], V], len(rows))
	for i, row := range rows {
		if pairs[i], err = q.codec.decode(row); err != nil {
			return nil, err
		}
	}
	return pairs, nil
}

// All is Fetch for all keys of this instance, in no particular order. It ends after an error. It is
// no snapshot: a session that closes meanwhile may come twice.
func (q *WindowQuery[K, V]) All(from, to time.Time) iter.Seq2[Pair[Windowed[K], V], error] {
	return func(yield func(Pair[Windowed[K], V], error) bool) {
		err := q.query.readLocal(func(r state.Reader) bool {
			for row := range q.reader(r).All(from.UnixMilli(), to.UnixMilli()) {
				if pair, err := q.codec.decode(row); !yield(pair, err) || err != nil {
					return false
				}
			}
			return true
		})
		if err != nil {
			yield(Pair[Windowed[K], V]{}, err)
		}
	}
}

// Owner returns the address that the instance with key has advertised.
func (q *WindowQuery[K, V]) Owner(key K) (string, error) { return q.query.owner(key) }

func (q *WindowQuery[K, V]) reader(r state.Reader) window.Reader {
	return window.Reader{Spec: q.codec.spec, Store: r, Clock: state.TimeOf(r)}
}
