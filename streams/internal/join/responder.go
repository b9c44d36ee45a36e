package join

import (
	"github.com/moldau/moldau/streams/internal/operator"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/task"
)

// spaceSubscriptions has a key for each subscription: its foreign key, then its left key.
const spaceSubscriptions = state.SpaceOperator

// subscribed is the value of a subscription; stored values cannot be empty.
var subscribed = []byte{1}

// responder is the second step of a ForeignKey join.
//
// A change of a right row goes to all of its subscribers, which may be millions. So when the task
// coalesces, it is sent once for each commit.
type responder[K, F, R any] struct {
	task     *task.Task
	store    *state.Store
	leftKey  operator.Serde[K]
	rightKey operator.Serde[F]
	value    operator.Serde[R]
	get      func(F) operator.Row[R]
	out      *task.Outlet[operator.Record[K, Response]]

	held      []heldChange[F]
	heldIndex map[string]int // by the bytes of the key

	keyBuf, storeKeyBuf, valueBuf []byte
}

type heldChange[F any] struct {
	key    F
	time   int64
	origin task.Origin
}

// heldOverhead estimates the heap that a held change takes beside its key.
const heldOverhead = 128

// OpenResponder opens the second step.
func (j ForeignKey[K, L, F, R, O]) OpenResponder(t *task.Task, right operator.Rows[F, R],
	subscriptions *task.Outlet[operator.Record[F, Subscription]], out *task.Outlet[operator.Record[K, Response]],
) {
	r := &responder[K, F, R]{
		task: t, store: t.Store(j.SubscriptionStore), leftKey: j.LeftKey, rightKey: j.RightKey, value: j.Right,
		get: right.Get, out: out, heldIndex: map[string]int{},
	}
	subscriptions.Subscribe(r.subscribe)
	right.Watch(r.update)
	t.OnFlush(r.flush)
}

func (r *responder[K, F, R]) subscribe(record operator.Record[F, Subscription]) {
	s := record.Value
	foreignKey, prefix := r.encode(record.Key)
	r.storeKeyBuf = append(prefix, s.LeftKey...)
	if !s.Cancel {
		r.store.Put(r.storeKeyBuf, subscribed)
	} else if r.store.Put(r.storeKeyBuf, nil); s.Quiet {
		return
	}
	row, response := r.get(record.Key), Response{Quiet: s.Quiet}
	if !s.Cancel {
		response.ForeignKey, response.Value = foreignKey, r.encodeValue(row)
	}
	r.respond(s.LeftKey, r.task.Later(record.Time, row.Time), response)
}

func (r *responder[K, F, R]) update(c operator.Change[F, R]) {
	if !r.task.Coalesce() {
		r.broadcast(c.Key, c.New)
		return
	}
	foreignKey, _ := r.encode(c.Key)
	i, ok := r.heldIndex[string(foreignKey)]
	if !ok {
		i = len(r.held)
		r.held, r.heldIndex[string(foreignKey)] = append(r.held, heldChange[F]{key: c.Key}), i
		r.store.Charge(heldOverhead + 2*len(foreignKey))
	}
	r.held[i].time, r.held[i].origin = c.New.Time, r.task.Current.Origin
}

func (r *responder[K, F, R]) flush() {
	for _, h := range r.held {
		r.task.Current = task.Current{Origin: h.origin}
		r.task.Try(func() {
			row := r.get(h.key)
			row.Time = h.time
			r.broadcast(h.key, row)
		})
	}
	r.held, r.heldIndex = nil, map[string]int{}
}

// broadcast sends a right row to its subscribers, which the scan reads in chunks.
func (r *responder[K, F, R]) broadcast(key F, row operator.Row[R]) {
	foreignKey, prefix := r.encode(key)
	response := Response{ForeignKey: foreignKey, Value: r.encodeValue(row)}
	for storeKey := range r.store.Scan(prefix, state.PrefixEnd(prefix)) {
		r.respond(storeKey[len(prefix):], row.Time, response)
	}
}

func (r *responder[K, F, R]) respond(leftKey []byte, ms int64, response Response) {
	key := operator.Decode(r.task, r.leftKey, leftKey, "left key")
	r.out.Emit(operator.Record[K, Response]{Key: key, Value: response, Time: ms})
}

// encode returns the bytes of a foreign key and the prefix of its subscriptions, which are valid
// until the next call.
func (r *responder[K, F, R]) encode(key F) (foreignKey, prefix []byte) {
	r.keyBuf = operator.Encode(r.task, r.rightKey, r.keyBuf[:0], key)
	r.storeKeyBuf = state.AppendKey(append(r.storeKeyBuf[:0], spaceSubscriptions), r.keyBuf)
	return r.keyBuf, r.storeKeyBuf
}

func (r *responder[K, F, R]) encodeValue(row operator.Row[R]) []byte {
	if !row.OK {
		return nil
	}
	r.valueBuf = operator.Encode(r.task, r.value, r.valueBuf[:0], row.Value)
	return r.valueBuf
}
