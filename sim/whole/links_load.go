package whole

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	ordersPartitionsMax = 4
	// keyLifetime is how long a key is written to. So compaction has work, and yet each key has a last value.
	keyLifetime = 3 * time.Second
	// lastingGroup moves with the primary. Each term has a group of its own too, which stays behind.
	lastingGroup = "lasting"
)

// A load is the clients of one term. They know only its primary.
type load struct {
	site   *linkSite
	ledger *ledger
	term   int
	orders atomic.Pointer[backupTopic] // with the partitions that are known to exist

	endWriters, endChores context.CancelFunc
	writers, chores       sync.WaitGroup
}

func (w *linksWorld) startLoad(ordersPartitions int32) *load {
	l := &load{site: w.primary, ledger: w.ledger, term: w.ledger.beginTerm()}
	l.setPartitions(ordersPartitions)
	var writing, choring context.Context
	writing, l.endWriters = context.WithCancel(context.Background())
	choring, l.endChores = context.WithCancel(context.Background())
	for i := range tellers {
		rng := w.split()
		l.writers.Go(func() {
			l.site.restart(writing, fmt.Sprint(l.site.name, ": teller ", i), func(ctx context.Context) error { return l.transact(ctx, i, rng) })
		})
	}
	plain, chores := w.split(), w.split()
	l.writers.Go(func() {
		l.site.restart(writing, l.site.name+": the plain producer", func(ctx context.Context) error { return l.writePlain(ctx, plain) })
	})
	l.chores.Go(func() { l.doChores(choring, chores) })
	return l
}

// stopChores leaves only the producers.
func (l *load) stopChores() {
	l.endChores()
	l.chores.Wait()
}

// stop may leave transactions open, and may be called again.
func (l *load) stop() {
	l.stopChores()
	l.endWriters()
	l.writers.Wait()
}

func (l *load) setPartitions(count int32) {
	grown := *ordersTopic
	grown.partitions = count
	l.orders.Store(&grown)
}

func (l *load) drawTopic(rng *rand.Rand) *backupTopic {
	return pick(rng, l.orders.Load(), l.orders.Load(), trimmedTopic, stockTopic)
}

// write sends a few records, and waits for the responses.
func (l *load) write(ctx context.Context, cl *kgo.Client, rng *rand.Rand, txn *journalTxn) error {
	var entries []*entry
	for range 1 + rng.IntN(3) {
		key := time.Since(l.site.trace.began)/keyLifetime + time.Duration(rng.IntN(3))
		entries = append(entries, &entry{topic: l.drawTopic(rng), key: fmt.Sprint(int64(key)), padding: rng.IntN(60), txn: txn, term: l.term})
	}
	return l.site.write(ctx, cl, rng, entries...)
}

// writePlain is a producer with a short life, so that both sites soon use the same ids with the same sequence numbers.
func (l *load) writePlain(ctx context.Context, rng *rand.Rand) (err error) {
	cl := l.site.client(l.site.writers, writerOptions(kgo.ProducerLinger(0), kgo.StopProducerOnDataLossDetected())...)
	defer closeWith(ctx, cl)()
	for left := pick(rng, 1, 3, 3, 15); left > 0 && err == nil; left-- {
		err = cmp.Or(l.write(ctx, cl, rng, nil), ctx.Err())
		sleep(ctx, between(rng, 0, 400*time.Millisecond))
	}
	if errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.InvalidTxnState) {
		l.site.failf("%s takes an idempotent producer for another: %w", l.site.name, err)
	}
	return err
}

func (l *load) transact(ctx context.Context, number int, rng *rand.Rand) (err error) {
	cl := l.site.client(l.site.writers, tellerOptions(number)...)
	defer closeWith(ctx, cl)()
	for ; err == nil; err = cmp.Or(err, ctx.Err()) {
		err = l.transactOnce(ctx, cl, rng)
		sleep(ctx, between(rng, 0, 600*time.Millisecond))
	}
	return err
}

func (l *load) transactOnce(ctx context.Context, cl *kgo.Client, rng *rand.Rand) error {
	if err := cl.BeginTransaction(); err != nil {
		return err
	}
	txn := &journalTxn{outcome: txnAborted}
	for range 1 + rng.IntN(2) {
		if err := l.write(ctx, cl, rng, txn); err != nil {
			return err
		}
		sleep(ctx, between(rng, 0, pick(rng, 10*time.Millisecond, 300*time.Millisecond, 300*time.Millisecond, 3*time.Second)))
	}
	return txn.end(ctx, cl, rng)
}

// doChores commits positions, deletes records and adds partitions.
func (l *load) doChores(choring context.Context, rng *rand.Rand) {
	cl := l.site.client(l.site.readers)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	for ; choring.Err() == nil; sleep(choring, between(rng, 0, time.Second)) {
		ctx, cancel := context.WithTimeout(choring, patience)
		switch kind := rng.IntN(20); {
		case kind == 0:
			l.grow(ctx, adm)
		case kind < 3:
			l.trim(ctx, adm, rng)
		default:
			l.commit(ctx, adm, rng)
		}
		cancel()
	}
}

func (l *load) grow(ctx context.Context, adm *kadm.Client) {
	count := l.orders.Load().partitions + 1
	if count > ordersPartitionsMax {
		return
	}
	grown, err := adm.UpdatePartitions(ctx, int(count), ordersTopic.name)
	err = cmp.Or(err, grown.Error())
	l.site.trace.add("%s: the operator asks for %d partitions: %v", l.site.name, count, err)
	if err == nil {
		l.site.coverage.count(coveredGrown)
		l.setPartitions(count)
	}
}

// trim mostly leaves what the standby is likely to lack.
func (l *load) trim(ctx context.Context, adm *kadm.Client, rng *rand.Rand) {
	ends, err := adm.ListCommittedOffsets(ctx, trimmedTopic.name)
	end, _ := ends.Lookup(trimmedTopic.name, 0)
	before := end.Offset - pick[int64](rng, 0, 10, 20, 20, 40)
	if err != nil || end.Err != nil || before <= 0 {
		return
	}
	l.ledger.trimming(l.term, before)
	var starts kadm.Offsets
	starts.AddOffset(trimmedTopic.name, 0, before, -1)
	deleted, err := adm.DeleteRecords(ctx, starts)
	err = cmp.Or(err, deleted.Error())
	l.site.trace.add("%s: the operator deletes the records before %d: %v", l.site.name, before, err)
	if err == nil {
		l.site.coverage.count(coveredTrims)
	}
}

// commit moves a group to the stable ends of a topic.
func (l *load) commit(ctx context.Context, adm *kadm.Client, rng *rand.Rand) {
	ends, err := adm.ListCommittedOffsets(ctx, l.drawTopic(rng).name)
	if cmp.Or(err, ends.Error()) != nil {
		return
	}
	group := pick(rng, lastingGroup, groupOfTerm(l.term))
	var positions kadm.Offsets
	ends.Each(func(end kadm.ListedOffset) {
		at := groupPartition{group: group, partitionName: partitionName{topic: end.Topic, number: end.Partition}}
		positions.AddOffset(end.Topic, end.Partition, l.ledger.committing(l.term, at, end.Offset), -1)
	})
	if adm.CommitAllOffsets(ctx, group, positions) == nil {
		l.ledger.committed(l.term, group, positions)
	}
}

func groupOfTerm(term int) string { return fmt.Sprint("term-", term) }
