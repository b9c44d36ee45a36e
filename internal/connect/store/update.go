package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/client/topiclog"
)

// updateTimeout bounds how long a writer that dies in an update keeps the others from reading on.
const updateTimeout = 10 * time.Second

// commitGrace is how long an update that has begun to write goes on after its context has ended. If
// it gave up, its open transaction would keep all workers from reading on for updateTimeout.
const commitGrace = 3 * time.Second

// writer holds what is needed to write the config topic.
type writer struct {
	options []kgo.Opt
	turn    chan struct{} // holds a token during an update, so that a worker does not fence itself
}

func newWriter(t topiclog.Topic, transactionalID string) *writer {
	return &writer{turn: make(chan struct{}, 1), options: slices.Concat(t.Client, []kgo.Opt{
		kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(updateTimeout), kgo.DefaultProduceTopic(t.Name),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
	})}
}

// Update atomically writes the changes that decide returns for the latest snapshot, and waits until
// they are applied here. An error of decide is returned as it is. decide may be called several times.
//
// Updates of all workers are serializable without a leader. They share one transactional ID, so each
// update fences those that began before it, and one that commits has seen every earlier commit.
func (c *Configs) Update(ctx context.Context, decide func(*Snapshot) ([]Change, error)) error {
	select {
	case c.writer.turn <- struct{}{}:
		defer func() { <-c.writer.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var rejection error
	err := kclient.Retry(ctx, func(err error) bool { return overtaken(err) || kclient.Transient(err) }, func() error {
		return c.tryUpdate(ctx, func(s *Snapshot) (changes []Change) {
			if changes, rejection = decide(s); rejection != nil {
				return nil
			}
			return changes
		})
	})
	if err != nil {
		return fmt.Errorf("writing to the config topic %q: %w", c.Topic(), err)
	}
	return rejection
}

// overtaken reports whether another update has begun, or this one took too long.
func overtaken(err error) bool {
	return slices.ContainsFunc([]error{kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidTxnState, kerr.ConcurrentTransactions, kerr.TransactionAbortable},
		func(code error) bool { return errors.Is(err, code) })
}

func (c *Configs) tryUpdate(ctx context.Context, decide func(*Snapshot) []Change) error {
	writing, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	client, err := kgo.NewClient(append(slices.Clip(c.writer.options), kgo.WithContext(writing))...)
	if err != nil {
		return err
	}
	// Only closing the client fails a record that it has sent.
	var closing sync.WaitGroup
	defer closing.Wait()
	defer giveUp()
	closing.Go(func() {
		select {
		case <-writing.Done():
		case <-ctx.Done():
			kclient.Sleep(writing, commitGrace)
		}
		giveUp()
		client.Close()
	})
	if err := kclient.BeginFirstTransaction(ctx, client); err != nil {
		return err
	}
	if err := c.Sync(ctx); err != nil {
		return err
	}
	var records []*kgo.Record
	for _, change := range decide(c.Snapshot()) {
		records = append(records, &kgo.Record{Key: []byte(change.key), Value: change.value})
	}
	if len(records) == 0 {
		return nil
	}
	if err := client.ProduceSync(writing, records...).FirstErr(); err != nil {
		return err
	}
	if err := kclient.Commit(writing, client); err != nil {
		return err
	}
	return c.Await(ctx, 0, records[len(records)-1].Offset+1)
}
