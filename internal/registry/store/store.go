package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/registry/state"
)

const (
	// batchBytesMax is the max.message.bytes of a new topic. It has room for the largest schema, even
	// if JSON escapes every other character of it.
	batchBytesMax = 8 << 20
	// fetchBytesMax bounds the memory of a start. Schemas compress to a tenth or less, and the client
	// inflates a whole response at once. A larger batch is still returned.
	fetchBytesMax = 256 << 10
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

	admin    *kgo.Client
	id       [16]byte     // of the topic that the state was read from
	applied  atomic.Int64 // the offset after the last record in the state
	watching sync.WaitGroup
	lost     atomic.Pointer[error] // set for good once the topic is another one
	problem  atomic.Pointer[error] // of the last inspection
	current  atomic.Pointer[time.Time]
	start    atomic.Int64
	lostIDs  atomic.Int64
	epochs   epochs

	catching chanlock.Mutex // held while a round runs
	mu       sync.Mutex
	waiting  *round // the round that has not begun yet, or nil

	turn      chan struct{} // holds a token while a Write runs
	producer  *kgo.Client   // nil until this instance takes over; guarded by turn
	idsDenied bool          // whether the cluster has refused idsTopic; guarded by turn
}

type round struct {
	done chan struct{}
	err  error
}

// Open creates the topic if it is missing, and reads it to its end. It waits for the brokers until
// ctx ends.
func Open(ctx context.Context, topic topiclog.Topic) (_ *Store, err error) {
	topic.Partitions, topic.Configs = 1, map[string]string{"max.message.bytes": fmt.Sprint(batchBytesMax)}
	topic.Client = append(slices.Clip(topic.Client), kgo.FetchMaxPartitionBytes(fetchBytesMax))
	s := &Store{topic: topic, machine: state.NewMachine(), turn: make(chan struct{}, 1)}
	if s.admin, err = kgo.NewClient(topic.Client...); err != nil {
		return nil, err
	}
	log, described, err := topiclog.Open(ctx, topic, s.apply)
	if err != nil {
		s.admin.Close()
		return nil, err
	}
	s.log = log
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if err := s.load(ctx, described); err != nil {
		s.Close()
		return nil, err
	}
	s.watching.Go(s.watch)
	return s, nil
}

func (s *Store) apply(r *kgo.Record) error {
	defer s.applied.Store(r.Offset + 1)
	s.epochs.note(r)
	return s.machine.Apply(state.Record{Key: r.Key, Value: r.Value}, r.Timestamp.UnixMilli())
}

func (s *Store) load(ctx context.Context, described kclient.Topic) error {
	if described.Partitions != 1 {
		return fmt.Errorf("topic %q has %d partitions, and the registry needs exactly one to order its changes; create it anew, or name another topic", s.topic.Name, described.Partitions)
	}
	again := func(err error) bool { return kclient.Transient(err) || errors.Is(err, errMissing) }
	err := kclient.Retry(ctx, again, func() (err error) {
		s.id, err = s.topicID(ctx, s.topic.Name)
		return err
	})
	if err != nil {
		return err
	}
	if err := s.sync(ctx); err != nil {
		return err
	}
	s.noteStart(ctx)
	return s.findLostIDs(ctx)
}

// sync reads what is committed now.
func (s *Store) sync(ctx context.Context) error {
	err := kclient.Retry(ctx, kclient.Transient, func() error { return s.checkIdentity(ctx) })
	if err == nil {
		err = s.log.SyncCommitted(ctx)
	}
	if err == nil {
		s.current.Store(new(time.Now()))
	}
	return err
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
	r.err = s.sync(ctx)
}

// Close interrupts a write in progress and disconnects.
func (s *Store) Close() {
	s.cancel()
	s.turn <- struct{}{}
	s.dropProducer()
	<-s.turn
	s.watching.Wait()
	s.log.Close()
	s.admin.Close()
}
