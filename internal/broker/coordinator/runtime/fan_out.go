package runtime

import (
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
)

// RequestAll passes req to every shard, and calls respond once with the responses in partition
// order and the first error. Shards whose leadership is moving away are omitted.
//
// respond must not block.
func (r *Runtime) RequestAll(req any, respond func(responses []any, err error)) {
	shards := r.sortedShards()
	f := &fanOut{respond: respond}
	f.mu.pending = len(shards)
	f.mu.replies = make([]fanOutReply, len(shards))
	if len(shards) == 0 {
		respond(nil, nil)
		return
	}
	for i, s := range shards {
		s.request(req, false, func(response any, err error) { f.collect(i, response, err) })
	}
}

// fanOut collects the responses of all shards to one request.
type fanOut struct {
	respond func(responses []any, err error)

	mu struct { // a leaf
		sync.Mutex
		pending int // shards that have not responded
		replies []fanOutReply
		err     error
	}
}

type fanOutReply struct {
	response any
	ok       bool
}

// collect records the result of the i-th shard. The last result completes the request.
func (f *fanOut) collect(i int, response any, err error) {
	f.mu.Lock()
	f.mu.replies[i] = fanOutReply{response: response, ok: err == nil}
	if f.mu.err == nil && !errors.Is(err, kerr.NotCoordinator) {
		f.mu.err = err
	}
	f.mu.pending--
	last, err := f.mu.pending == 0, f.mu.err
	f.mu.Unlock()
	if !last {
		return
	}
	responses := make([]any, 0, len(f.mu.replies)) // no other goroutine uses them now
	for _, have := range f.mu.replies {
		if have.ok {
			responses = append(responses, have.response)
		}
	}
	f.respond(responses, err)
}
