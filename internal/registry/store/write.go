package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/registry/state"
)

// writeTimeout bounds a write, and how long the transaction of a dead writer stays open.
const writeTimeout = 20 * time.Second

// Errors of Write after which another attempt may succeed.
var (
	ErrNotWritten = errors.New("the change was not made")
	ErrUncertain  = errors.New("the change may or may not have been made")
)

// Write passes the current state to decide, commits the records that it returns, and waits until State
// has them. Writes run one at a time. ctx bounds only the wait for the others, because an interrupted
// transaction costs the producer.
func (s *Store) Write(ctx context.Context, decide func(*state.State) ([]state.Record, error)) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return fmt.Errorf("%w: waiting for other writes: %w", ErrNotWritten, ctx.Err())
	}
	ctx, cancel := context.WithTimeout(s.ctx, writeTimeout)
	defer cancel()
	var err error
	if s.producer != nil {
		err = s.sync(ctx) // a mirror writes without the transactional id
	} else if err = s.checkIdentity(ctx); err == nil {
		err = s.takeOver(ctx)
	}
	if err != nil {
		return s.fail(ErrNotWritten, err)
	}
	records, err := decide(s.State())
	if err != nil || len(records) == 0 {
		return err
	}
	if err := s.producer.BeginTransaction(); err != nil {
		return s.fail(ErrNotWritten, err)
	}
	batch := recordsFor(s.topic.Name, records)
	if !s.idsDenied {
		batch = append(batch, recordsFor(s.idsTopic(), s.State().Marks(records))...)
	}
	end, err := s.produce(ctx, batch)
	if err != nil {
		return s.fail(ErrNotWritten, err)
	}
	if err := s.commit(ctx, end); err != nil {
		return s.fail(ErrUncertain, err)
	}
	return nil
}

// takeOver fences all earlier writers, and then reads all that they have committed. It finds the end
// of the topic by writing to it: a deposed partition leader could report an earlier end.
func (s *Store) takeOver(ctx context.Context) (err error) {
	s.producer, err = kgo.NewClient(slices.Concat(s.topic.Client, []kgo.Opt{
		kgo.TransactionalID(s.transactionalID()), kgo.TransactionTimeout(writeTimeout),
		kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(batchBytesMax),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.StopProducerOnDataLossDetected(),
		kgo.ConcurrentTransactionsBackoff(2 * time.Millisecond), // each write follows the end of the last one closely
	})...)
	if err != nil {
		return err
	}
	if err := kclient.BeginFirstTransaction(ctx, s.producer); err != nil {
		return err
	}
	if err := s.produceAndCommit(ctx, recordsFor(s.topic.Name, []state.Record{state.Barrier()})); err != nil {
		return err
	}
	// Only now is the state current. Marks from an older one would replace higher ones.
	if err := s.skipRestoredIDs(ctx); err != nil {
		return err
	}
	marks, err := s.alignIDs(ctx)
	if len(marks) == 0 {
		return err
	}
	if err := s.producer.BeginTransaction(); err != nil {
		return err
	}
	return s.produceAndCommit(ctx, marks)
}

func (s *Store) produceAndCommit(ctx context.Context, records []*kgo.Record) error {
	end, err := s.produce(ctx, records)
	if err != nil {
		return err
	}
	return s.commit(ctx, end)
}

func recordsFor(topic string, records []state.Record) []*kgo.Record {
	batch := make([]*kgo.Record, len(records))
	for i, r := range records {
		batch[i] = &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value}
	}
	return batch
}

// produce adds records to the open transaction, and returns the offset after the last in the main topic.
func (s *Store) produce(ctx context.Context, batch []*kgo.Record) (end int64, err error) {
	applied := s.applied.Load()
	// The client does not give up a record that it has sent, whatever its context says.
	produced, producer := make(chan error, 1), s.producer
	go func() { produced <- producer.ProduceSync(ctx, batch...).FirstErr() }()
	select {
	case err = <-produced:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) && batch[len(batch)-1].Topic == s.idsTopic() {
		s.denyIDs(err)
		return 0, errors.New("the registry's user may not write to the topic of ids") // the next attempt does without it
	} else if err != nil {
		return 0, err
	}
	for _, r := range batch {
		if r.Topic != s.topic.Name {
			continue
		}
		if r.Offset < applied { // the record would count as read, and its id would be given out again
			return 0, s.lose(fmt.Sprintf("has lost its records from offset %d on", r.Offset))
		}
		end = r.Offset + 1
	}
	return end, nil
}

func (s *Store) commit(ctx context.Context, end int64) error {
	if err := kclient.Commit(ctx, s.producer); err != nil {
		return err
	}
	return s.log.Await(ctx, 0, end)
}

// fail drops the producer, so that the next write takes over again. A producer that recovered by itself
// could miss what another instance has written meanwhile.
func (s *Store) fail(outcome, err error) error {
	s.dropProducer()
	switch lost := s.lost.Load(); {
	case lost != nil:
		return *lost
	case errors.Is(err, kerr.MessageTooLarge), errors.Is(err, kerr.RecordListTooLarge):
		return state.SchemaTooLarge.Errorf("the record is larger than max.message.bytes of topic %q, or than %d bytes", s.topic.Name, batchBytesMax)
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return state.StoreFailed.Errorf("the registry's own user needs Write on topic %q and on transactional id %q: %v", s.topic.Name, s.transactionalID(), err)
	}
	s.topic.Logger.Warn("cannot write to the registry's topic", "topic", s.topic.Name, "err", err)
	return fmt.Errorf("%w: writing to topic %q: %w", outcome, s.topic.Name, err)
}

func (s *Store) dropProducer() {
	if s.producer != nil {
		s.producer.Close()
		s.producer = nil
	}
}

// transactionalID depends on the topic alone, so that it also fences instances of another group.
func (s *Store) transactionalID() string { return "moldau-registry-" + s.topic.Name }
