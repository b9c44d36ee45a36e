package join

import (
	"bytes"

	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// ForeignKey joins each row of a left table with the row of a right table that it refers to. The
// two rows are usually in different tasks, so it takes three steps with two topics between them:
//
//  1. The subscriber, in the left row's task, notes the row's foreign key, and sends a
//     [Subscription] to that key's task at each change of the row.
//  2. The responder stores it, and sends a [Response] with the right row, at once and at each
//     change of that row.
//  3. The resolver, in the left row's task again, joins the response with the current left row.
//
// Responses from different tasks overtake each other, so the resolver drops those for another
// foreign key than the noted one. Those for one foreign key come from one task, in order, and every
// subscription gets one. So the last that is accepted has the current right row, and comes after
// the last change of the left row.
type ForeignKey[K, L, F, R, O any] struct {
	// ResultStore also holds the noted foreign keys.
	ResultStore, SubscriptionStore string

	Kind      Kind
	LeftKey   operator.Serde[K]
	RightKey  operator.Serde[F]
	Right     operator.Serde[R]
	Reference func(K, L) (F, bool)
	Join      Func[K, L, R, O]
}

// spaceReferences is the namespace of the result's store in which a left key has the byte 1,
// followed by its foreign key.
const spaceReferences = state.SpaceOperator

// references reads and writes the noted foreign keys.
type references[K any] struct {
	task  *task.Task
	store *state.Store
	key   operator.Serde[K]
	buf   []byte
}

// find returns the entry of a left key, and its foreign key or nil.
func (r *references[K]) find(key K) (*state.Entry, []byte) {
	r.buf = operator.Encode(r.task, r.key, append(r.buf[:0], spaceReferences), key)
	entry := r.store.Entry(r.buf)
	if entry.Value() == nil {
		return entry, nil
	}
	return entry, entry.Value()[1:]
}

// set notes a foreign key, or none if it is nil.
func (r *references[K]) set(entry *state.Entry, foreignKey []byte) {
	if foreignKey == nil {
		r.store.Set(entry, nil)
		return
	}
	r.buf = append(append(r.buf[:0], 1), foreignKey...)
	r.store.Set(entry, r.buf)
}

// sameKey reports whether two foreign keys are equal. An empty key is a key, and nil is none.
func sameKey(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

type subscriber[K, L, F, R, O any] struct {
	ForeignKey[K, L, F, R, O]
	task          *task.Task
	references    references[K]
	subscriptions *task.Outlet[operator.Record[F, Subscription]]
	local         *task.Outlet[operator.Record[K, Response]]
	buf           []byte
}

// OpenSubscriber opens the first step. It responds by itself, through local, for the rows that
// have no foreign key.
func (j ForeignKey[K, L, F, R, O]) OpenSubscriber(t *task.Task, left operator.Rows[K, L],
	subscriptions *task.Outlet[operator.Record[F, Subscription]], local *task.Outlet[operator.Record[K, Response]],
) {
	s := &subscriber[K, L, F, R, O]{ForeignKey: j, task: t, subscriptions: subscriptions, local: local}
	s.references = references[K]{task: t, store: t.Store(j.ResultStore), key: j.LeftKey}
	left.Watch(s.update)
}

func (s *subscriber[K, L, F, R, O]) update(c operator.Change[K, L]) {
	foreignKey, current, failed := s.reference(c)
	entry, previous := s.references.find(c.Key)
	leftKey, changed := entry.Key()[1:], !sameKey(previous, current)
	moved := changed && previous != nil
	// As in Kafka Streams, the tombstone of an inner join has the time of the right row, if that is
	// later, so it has to come from that row's task.
	remoteTombstone := moved && current == nil && !failed && s.Kind == Inner
	if moved {
		old := operator.Decode(s.task, s.RightKey, previous, "stored foreign key")
		s.send(old, c.New.Time, Subscription{LeftKey: leftKey, Cancel: true, Quiet: !remoteTombstone})
	}
	if changed {
		s.references.set(entry, current)
	}
	switch {
	case current != nil:
		s.send(foreignKey, c.New.Time, Subscription{LeftKey: leftKey, Quiet: !moved})
	case !failed && !remoteTombstone:
		s.local.Emit(operator.Record[K, Response]{Key: c.Key, Value: Response{Quiet: true}, Time: c.New.Time})
	}
}

// reference returns the foreign key of a changed row and its bytes, which are nil if it has none.
// If that fails and is skipped, the row must still leave its old foreign key, or it would be joined
// with a row that it does not refer to.
func (s *subscriber[K, L, F, R, O]) reference(c operator.Change[K, L]) (foreignKey F, encoded []byte, failed bool) {
	if !c.New.OK {
		return foreignKey, nil, false
	}
	failed = true
	s.task.Try(func() {
		var ok bool
		if foreignKey, ok = s.Reference(c.Key, c.New.Value); ok {
			s.buf = operator.Encode(s.task, s.RightKey, s.buf[:0], foreignKey)
			encoded = s.buf
		} else if s.Kind == Inner {
			s.task.Counter(task.Dropped).Add(1)
		}
		failed = false
	})
	return foreignKey, encoded, failed
}

func (s *subscriber[K, L, F, R, O]) send(foreignKey F, ms int64, subscription Subscription) {
	s.subscriptions.Emit(operator.Record[F, Subscription]{Key: foreignKey, Value: subscription, Time: ms})
}

// OpenResolver opens the third step, which gets the responses of the other two.
func (j ForeignKey[K, L, F, R, O]) OpenResolver(t *task.Task, left operator.Rows[K, L], result *operator.KeyValues[K, O],
	responses ...*task.Outlet[operator.Record[K, Response]],
) {
	noted := references[K]{task: t, store: t.Store(j.ResultStore), key: j.LeftKey}
	resolve := func(r operator.Record[K, Response]) {
		if _, foreignKey := noted.find(r.Key); !sameKey(foreignKey, r.Value.ForeignKey) {
			// An earlier run may have accepted this response, and emitted its result.
			if t.Replaying() && result.Entry(r.Key).Value() == nil {
				result.Put(r.Key, operator.Row[O]{Time: r.Time})
			}
			return
		}
		l, right := left.Get(r.Key), operator.Row[R]{OK: r.Value.Value != nil}
		row := operator.Row[O]{Time: r.Time, OK: j.Kind.Yields(l.OK, right.OK)}
		if row.OK {
			if right.OK {
				right.Value = operator.Decode(t, j.Right, r.Value.Value, "right value")
			}
			row.Value = j.Join(r.Key, l, right)
		}
		writeRow(result, r.Key, row, r.Value.Quiet)
	}
	for _, outlet := range responses {
		outlet.Subscribe(resolve)
	}
}
