package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	tellers       = 2
	burstWrites   = 50
	burstInterval = 12 * time.Millisecond
	// The records of bulkTopic add up to more than a megabyte.
	bulkRecords, bulkRecordBytes = 11, 100_000
)

var errLeftOpen = errors.New("it has left a transaction open")

// A copier copies eventsTopic to its output, as the only member of a group with that name.
type copier struct {
	output      *backupTopic
	exactlyOnce bool
}

var copiers = []copier{{output: exactTopic, exactlyOnce: true}, {output: looseTopic}}

func (c copier) group() string { return c.output.name }

func (s *site) startLoad(load context.Context) {
	for i := range tellers {
		rng := s.random(10 + uint64(i))
		s.keepRunning(load, fmt.Sprint("teller ", i), func(ctx context.Context) error { return s.runTeller(ctx, i, rng) })
	}
	rng := s.random(20)
	s.keepRunning(load, "the plain producer", func(ctx context.Context) error { return s.writeEvents(ctx, rng) })
	usersRng := s.random(21)
	s.keepRunning(load, "the administrator", func(ctx context.Context) error { return s.addUsers(ctx, usersRng) })
	s.startCopiers(load)
}

func (s *site) startCopiers(load context.Context) {
	for i, c := range copiers {
		rng := s.random(30 + uint64(i))
		s.keepRunning(load, "the copier to "+c.output.name, func(ctx context.Context) error { return s.runCopier(ctx, c, rng) })
	}
}

// keepRunning restarts an application after each error, until the load ends.
func (s *site) keepRunning(load context.Context, name string, run func(context.Context) error) {
	s.writing.Go(func() { s.restart(load, name, run) })
}

// restart is keepRunning on the caller's goroutine.
func (s *site) restart(load context.Context, name string, run func(context.Context) error) {
	for ; load.Err() == nil; sleep(load, recoveryPause) {
		s.trace.add("%s ends: %v", name, run(load))
	}
}

// closeWith closes a client when ctx ends, since nothing else interrupts a write that is in flight.
// The result closes it at once, and waits for that.
func closeWith(ctx context.Context, cl *kgo.Client) (closeNow func()) {
	ctx, cancel := context.WithCancel(ctx)
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() {
		cl.Close()
		close(closed)
	})
	return func() {
		cancel()
		<-closed
	}
}

func writerOptions(opts ...kgo.Opt) []kgo.Opt {
	return slices.Concat(producerOptions(), opts, []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner())})
}

// write sends entries to random partitions of their topics, and waits for the responses.
func (s *site) write(ctx context.Context, cl *kgo.Client, rng *rand.Rand, entries ...*entry) error {
	return s.send(ctx, cl, rng, entries...)()
}

// send is write without the wait.
func (s *site) send(ctx context.Context, cl *kgo.Client, rng *rand.Rand, entries ...*entry) (await func() error) {
	results := make(chan error, len(entries))
	for _, e := range entries {
		cl.Produce(ctx, s.journal.add(e, rng.Int32N(e.topic.partitions)), func(r *kgo.Record, err error) {
			if err == nil {
				s.coverage.count(coveredAcks)
				s.journal.update(func() {
					e.at.offset = r.Offset
					e.acked = time.Now()
				})
			}
			results <- err
		})
	}
	return func() (first error) {
		for range entries {
			first = cmp.Or(first, <-results)
		}
		return first
	}
}

func (s *site) writeBulk() error {
	cl := s.client(s.writers, writerOptions(kgo.ProducerBatchMaxBytes(2*bulkRecordBytes))...)
	defer cl.Close()
	for range bulkRecords {
		if err := s.write(context.Background(), cl, s.rng, &entry{topic: bulkTopic, padding: bulkRecordBytes}); err != nil {
			return fmt.Errorf("filling %s: %w", bulkTopic.name, err)
		}
	}
	return nil
}

// writeEvents writes runs of records, each as soon as the one before is acknowledged, and some bursts.
func (s *site) writeEvents(ctx context.Context, rng *rand.Rand) (err error) {
	cl := s.client(s.writers, writerOptions(kgo.ProducerLinger(0))...)
	defer closeWith(ctx, cl)()
	for ; err == nil; err = cmp.Or(err, ctx.Err()) {
		t := pick(rng, eventsTopic, eventsTopic, eventsTopic, eventsTopic, eventsTopic, eventsTopic, tableTopic, tieredTableTopic)
		err = s.write(ctx, cl, rng, &entry{topic: t, key: fmt.Sprint(rng.IntN(12)), padding: rng.IntN(60)})
		if rng.IntN(40) == 0 {
			err = cmp.Or(err, s.writeBurst(ctx, cl, rng))
		}
		if rng.IntN(3) == 0 {
			sleep(ctx, between(rng, 0, 600*time.Millisecond))
		}
	}
	return err
}

// writeBurst writes faster than the far node responds. A cut that is not taken at one moment then has a
// later record without an earlier one.
func (s *site) writeBurst(ctx context.Context, cl *kgo.Client, rng *rand.Rand) (err error) {
	var pending []func() error
	for range burstWrites {
		pending = append(pending, s.send(ctx, cl, rng, &entry{topic: eventsTopic}))
		sleep(ctx, burstInterval)
	}
	for _, await := range pending {
		err = cmp.Or(err, await())
	}
	return err
}

func tellerOptions(number int) []kgo.Opt {
	return writerOptions(kgo.TransactionalID(fmt.Sprint("teller-", number)), kgo.TransactionTimeout(txnTimeout))
}

func (s *site) runTeller(ctx context.Context, number int, rng *rand.Rand) (err error) {
	cl := s.client(s.writers, tellerOptions(number)...)
	defer closeWith(ctx, cl)()
	for ; err == nil; err = cmp.Or(err, ctx.Err()) {
		err = s.transfer(ctx, cl, rng)
		sleep(ctx, between(rng, 0, 200*time.Millisecond))
	}
	return err
}

// transfer runs one transaction, whose amounts add up to zero.
func (s *site) transfer(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	txn := &journalTxn{outcome: txnAborted}
	book := func(amount int, topics ...*backupTopic) *entry {
		return &entry{topic: pick(rng, topics...), key: fmt.Sprint(rng.IntN(12)), padding: rng.IntN(100), txn: txn, amount: amount}
	}
	amount := 1 + rng.IntN(1000)
	if err := s.write(ctx, cl, rng, book(-amount, accountsTopic, savingsTopic)); err != nil {
		return err
	}
	if err := s.write(ctx, cl, rng, book(amount, accountsTopic, savingsTopic), book(0, tableTopic, tieredTableTopic)); err != nil {
		return err
	}
	return txn.end(ctx, cl, rng)
}

// end commits a transaction, aborts it, or rarely leaves it open.
func (t *journalTxn) end(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	switch fate := rng.IntN(40); {
	case fate == 0:
		sleep(ctx, between(rng, 0, 4*time.Second))
		return errLeftOpen
	case fate < 8:
		return cl.EndTransaction(ctx, kgo.TryAbort)
	}
	t.outcome = txnUnknown
	if err := cl.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return err
	}
	t.commit()
	return nil
}

func (s *site) runCopier(ctx context.Context, c copier, rng *rand.Rand) error {
	opts := writerOptions(kgo.ConsumerGroup(c.group()), kgo.InstanceID(c.group()), kgo.ConsumeTopics(eventsTopic.name), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(10*time.Second), kgo.RebalanceTimeout(10*time.Second))
	if !c.exactlyOnce {
		cl := s.client(s.writers, opts...)
		defer closeWith(ctx, cl)()
		return s.copyEach(ctx, cl, c, rng, func(inputs []*kgo.Record) (bool, error) {
			if err := s.write(ctx, cl, rng, c.copies(inputs, nil)...); err != nil {
				return false, err
			}
			return true, cl.CommitRecords(ctx, inputs...)
		})
	}
	opts = append(opts, kgo.TransactionalID(c.group()), kgo.TransactionTimeout(txnTimeout))
	session, err := kgo.NewGroupTransactSession(append(s.clientOptions(s.writers), opts...)...)
	if err != nil {
		return err
	}
	cl := session.Client()
	defer closeWith(ctx, cl)()
	// This ends the transaction of the previous client, whose pending offsets block the group.
	if _, _, err := cl.ProducerID(ctx); err != nil {
		return err
	}
	return s.copyEach(ctx, cl, c, rng, func(inputs []*kgo.Record) (bool, error) { return s.copyInTxn(ctx, session, c, rng, inputs) })
}

// copyEach polls until there is an error, and notes the positions that step has committed.
func (s *site) copyEach(ctx context.Context, cl *kgo.Client, c copier, rng *rand.Rand, step func([]*kgo.Record) (committed bool, err error)) error {
	for ; ctx.Err() == nil; sleep(ctx, between(rng, 0, 300*time.Millisecond)) {
		inputs := cl.PollFetches(ctx).Records()
		if len(inputs) == 0 {
			continue
		}
		committed, err := step(inputs)
		if err != nil {
			return err
		}
		if committed {
			next := addressOf(inputs[len(inputs)-1])
			next.offset++
			s.journal.update(func() {
				s.journal.positions = append(s.journal.positions, position{group: c.group(), next: next, acked: time.Now()})
			})
		}
	}
	return ctx.Err()
}

func (s *site) copyInTxn(ctx context.Context, session *kgo.GroupTransactSession, c copier, rng *rand.Rand, inputs []*kgo.Record) (committed bool, err error) {
	if err := session.Begin(); err != nil {
		return false, err
	}
	txn := &journalTxn{outcome: txnAborted}
	if err := s.write(ctx, session.Client(), rng, c.copies(inputs, txn)...); err != nil {
		return false, err
	}
	commit := rng.IntN(10) > 0
	if commit {
		txn.outcome = txnUnknown
	}
	committed, err = session.End(ctx, kgo.TransactionEndTry(commit))
	if committed && err == nil {
		txn.commit()
	}
	return committed, err
}

func (c copier) copies(inputs []*kgo.Record, txn *journalTxn) (copies []*entry) {
	for _, r := range inputs {
		copies = append(copies, &entry{topic: c.output, txn: txn, copyOf: addressOf(r)})
	}
	return copies
}
