package worker

import (
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/task"
)

// A snapshotInbox holds the requests for snapshots that have no answer yet. Every worker has all of
// them, so a request finds its task even if that moves meanwhile. It is safe for concurrent use.
type snapshotInbox struct {
	answered func() // called when there is an answer to send; must not block

	mu       sync.Mutex
	requests []receivedRequest                      // that no task here has taken, the oldest first
	expected map[string]chan<- store.SnapshotAnswer // by the ID of this worker's own requests
	outgoing []store.Change
}

type receivedRequest struct {
	store.SnapshotMessage
	connector string
	at        time.Time
}

// receive is called with each message of the config topic.
func (b *snapshotInbox) receive(connector string, m store.SnapshotMessage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeLocked(m.ID)
	if m.Answer == nil {
		b.requests = append(b.requests, receivedRequest{SnapshotMessage: m, connector: connector, at: time.Now()})
	} else if waiter, ok := b.expected[m.ID]; ok {
		waiter <- *m.Answer
		delete(b.expected, m.ID)
	}
}

// removeLocked removes a request, and those that nobody waits for any more.
func (b *snapshotInbox) removeLocked(id string) {
	b.requests = slices.DeleteFunc(b.requests, func(r receivedRequest) bool { return r.ID == id || time.Since(r.at) > snapshotWait })
}

// expect returns where the answer to a request arrives, until forget is called.
func (b *snapshotInbox) expect(id string) (answered <-chan store.SnapshotAnswer, forget func()) {
	waiter := make(chan store.SnapshotAnswer, 1)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.expected[id] = waiter
	return waiter, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.expected, id)
	}
}

// take hands the oldest request for a task over to it.
func (b *snapshotInbox) take(id store.ID) (task.SnapshotRequest, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeLocked("")
	i := slices.IndexFunc(b.requests, func(r receivedRequest) bool { return r.connector == id.Connector })
	if i < 0 || id.Task != 0 {
		return task.SnapshotRequest{}, false
	}
	r := b.requests[i]
	b.removeLocked(r.ID)
	return task.SnapshotRequest{
		SnapshotRequest: connect.SnapshotRequest{Table: r.Table, Keys: r.Keys, Cancel: r.Cancel},
		Answer:          func(a store.SnapshotAnswer) { b.answer(r.connector, r.ID, a) },
	}, true
}

// answer leaves an answer for the reporter to send.
func (b *snapshotInbox) answer(connector, id string, a store.SnapshotAnswer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.removeLocked(id)
	b.outgoing = append(b.outgoing, store.PutSnapshotMessage(connector, store.SnapshotMessage{ID: id, Answer: &a}))
	b.answered()
}

func (b *snapshotInbox) takeAnswers() []store.Change {
	b.mu.Lock()
	defer b.mu.Unlock()
	answers := b.outgoing
	b.outgoing = nil
	return answers
}
