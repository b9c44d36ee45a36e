package store

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/topiclog"
)

const (
	// batchBytesMax is the max.message.bytes of a new topic. It has room for the largest schema, even
	// if JSON escapes every other character of it.
	batchBytesMax = 8 << 20
	// catchUpTimeout bounds one round of CatchUp.
	catchUpTimeout = 10 * time.Second
)

// A Store is one instance's view of the topic. It is safe for concurrent use.
type Store struct {
	topic   topiclog.Topic
	log     *topiclog.Log
	machine *state.Machine
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc

	catching sync.Mutex // held while a round runs
	mu       sync.Mutex
	waiting  *round // the round that has not begun yet, or nil

	turn     chan struct{} // holds a token while a Write runs
	producer *kgo.Client   // nil until this instance takes over; guarded by turn
}

type round struct {
	done chan struct{}
	err  error
}

// Open creates the topic if it is missing, and reads it to its end. It waits for the brokers until
// ctx ends.
func Open(ctx context.Context, topic topiclog.Topic) (*Store, error) {
	topic.Partitions, topic.Configs = 1, map[string]string{"max.message.bytes": fmt.Sprint(batchBytesMax)}
	s := &Store{topic: topic, machine: state.NewMachine(), turn: make(chan struct{}, 1)}
	log, described, err := topiclog.Open(ctx, topic, func(r *kgo.Record) error {
		return s.machine.Apply(state.Record{Key: r.Key, Value: r.Value}, r.Timestamp.UnixMilli())
	})
	if err != nil {
		return nil, err
	}
	if described.Partitions != 1 {
		err = fmt.Errorf("topic %q has %d partitions, and the registry needs exactly one to order its changes; create it anew, or name another topic", topic.Name, described.Partitions)
	} else {
		err = log.SyncCommitted(ctx)
	}
	if err != nil {
		log.Close()
		return nil, err
	}
	s.log = log
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s, nil
}

// State returns the state after the records that have been read so far.
func (s *Store) State() *state.State { return s.machine.State() }

// CatchUp waits until State has every change that any instance acknowledged before the call.
// Concurrent calls share their requests to the brokers.
func (s *Store) CatchUp(ctx context.Context) error {
	s.mu.Lock()
	if s.waiting == nil {
		s.waiting = &round{done: make(chan struct{})}
		go s.run(s.waiting)
	}
	r := s.waiting
	s.mu.Unlock()
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fmt.Errorf("reading topic %q to its end: %w", s.topic.Name, ctx.Err())
	}
}

func (s *Store) run(r *round) {
	defer close(r.done)
	s.catching.Lock()
	defer s.catching.Unlock()
	s.mu.Lock()
	s.waiting = nil // a later caller may know of a write that this round misses
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(s.ctx, catchUpTimeout)
	defer cancel()
	r.err = s.log.SyncCommitted(ctx)
}

// Close interrupts a write in progress and disconnects.
func (s *Store) Close() {
	s.cancel()
	s.turn <- struct{}{}
	s.dropProducer()
	<-s.turn
	s.log.Close()
}
