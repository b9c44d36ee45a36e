package transactions

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/moldau/moldau/embedded"
)

var crashes = flag.Int("crashes", 3, "how many times a node crashes in each test")

const (
	keys = 12
	// patience bounds a wait for progress, which takes a few seconds at most.
	patience = 2 * time.Minute
)

// Processors copy a topic in transactions while they abort, die and are replaced, and while nodes
// crash. A read_committed consumer must see every record once, in order per key.
func TestReadProcessWrite(t *testing.T) {
	for name, opts := range map[string][]kgo.Opt{
		"transaction.version 2": nil,
		"clients before 4.0":    {kgo.MaxVersions(kversion.V3_5_0())},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := embedded.Start(t, embedded.Nodes(3), embedded.Topic("in", 3), embedded.Topic("out", 3))
			ctx, stop := context.WithCancel(t.Context())
			var processors sync.WaitGroup
			defer processors.Wait()
			defer stop()
			for id := range 2 {
				processors.Go(func() { process(ctx, t, c, id, opts) })
			}
			p := newPipeline(t, c)
			for crash := range *crashes {
				node := 1 + crash%3
				p.feed(600)
				p.await(p.fed - 400) // so that the node crashes while transactions are under way
				must(t, c.Crash(node))
				p.await(p.fed)
				must(t, c.Restart(t.Context(), node))
				p.awaitInSync()
			}
			p.feed(keys) // a duplicate of the last records would come before these
			p.await(p.fed)
		})
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func clientOpts(c *embedded.Cluster, opts ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.Addrs()...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, opts...)
}

// process runs one incarnation of a processor after the other.
func process(ctx context.Context, t *testing.T, c *embedded.Cluster, id int, opts []kgo.Opt) {
	random := rand.New(rand.NewPCG(1, uint64(id)))
	for ctx.Err() == nil {
		s, err := kgo.NewGroupTransactSession(append(clientOpts(c,
			kgo.TransactionalID(fmt.Sprint("copy-", id)), kgo.TransactionTimeout(5*time.Second), kgo.DefaultProduceTopic("out"),
			kgo.ConsumerGroup("copy"), kgo.ConsumeTopics("in"), kgo.HeartbeatInterval(100*time.Millisecond),
			kgo.SessionTimeout(6*time.Second), kgo.RebalanceTimeout(6*time.Second),
		), opts...)...)
		if err != nil {
			t.Error(err)
			return
		}
		_, _, err = s.Client().ProducerID(ctx) // aborts what the incarnation before left open
		for err == nil && ctx.Err() == nil {
			err = copyOnce(ctx, s, random.IntN(20))
		}
		s.Close()
	}
}

// copyOnce is one transaction. An error ends the incarnation, with its transaction still open.
func copyOnce(ctx context.Context, s *kgo.GroupTransactSession, fate int) error {
	var copies []*kgo.Record
	for r := range s.PollRecords(ctx, 20).RecordsAll() {
		copies = append(copies, &kgo.Record{Key: r.Key, Value: r.Value})
	}
	if len(copies) == 0 {
		return nil
	}
	if err := s.Begin(); err != nil {
		return err
	}
	if err := s.ProduceSync(ctx, copies...).FirstErr(); err != nil {
		return err
	}
	if fate == 0 {
		return context.Canceled
	}
	_, err := s.End(ctx, kgo.TransactionEndTry(fate > 3))
	return err
}

// pipeline writes the input and checks the output. Record n has key n%keys and value n.
type pipeline struct {
	*testing.T
	client    *kgo.Client
	fed, seen int
	next      [keys]int // the value that each key has next
}

func newPipeline(t *testing.T, c *embedded.Cluster) *pipeline {
	client, err := kgo.NewClient(clientOpts(c, kgo.DefaultProduceTopic("in"), kgo.ConsumeTopics("out"))...)
	must(t, err)
	t.Cleanup(client.Close)
	p := &pipeline{T: t, client: client}
	for key := range keys {
		p.next[key] = key
	}
	return p
}

func (p *pipeline) feed(n int) {
	var records []*kgo.Record
	for end := p.fed + n; p.fed < end; p.fed++ {
		records = append(records, kgo.KeyStringRecord(strconv.Itoa(p.fed%keys), strconv.Itoa(p.fed)))
	}
	must(p.T, p.client.ProduceSync(p.Context(), records...).FirstErr())
}

// await reads until n records have arrived.
func (p *pipeline) await(n int) {
	ctx, cancel := context.WithTimeout(p.Context(), patience)
	defer cancel()
	for p.seen < n {
		if ctx.Err() != nil {
			p.Fatalf("%d of %d records arrived; expected next: %v", p.seen, n, p.next)
		}
		for r := range p.client.PollFetches(ctx).RecordsAll() {
			value, err := strconv.Atoi(string(r.Value))
			must(p.T, err)
			if want := p.next[value%keys]; value != want {
				p.Fatalf("out-%d has %d at offset %d, want %d", r.Partition, value, r.Offset, want)
			}
			p.next[value%keys] += keys
			p.seen++
		}
	}
}

// awaitInSync returns once every partition can lose another replica.
func (p *pipeline) awaitInSync() {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(p.Context(), p.client)
		inSync := err == nil
		for i := 0; inSync && i < len(resp.Topics); i++ {
			for _, partition := range resp.Topics[i].Partitions {
				inSync = inSync && len(partition.ISR) == 3
			}
		}
		if inSync {
			return
		}
	}
	p.Fatal("replicas did not get in sync")
}

// An open transaction outlives a crash of the only node, with its pending offsets.
func TestOpenTransactionSurvivesACrash(t *testing.T) {
	t.Parallel()
	c := embedded.Start(t, embedded.Topic("in", 1), embedded.Topic("out", 1))
	client, err := kgo.NewClient(clientOpts(c, kgo.TransactionalID("app"), kgo.DefaultProduceTopic("out"))...)
	must(t, err)
	defer client.Close()
	ctx, admin := t.Context(), kadm.NewClient(client)
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, kgo.StringRecord("0")).FirstErr())
	commitInTxn(t, client, 7)
	must(t, c.Crash())
	must(t, c.Restart(ctx))

	if offsets, err := admin.FetchOffsets(ctx, "g"); err != nil || len(offsets) > 0 {
		t.Fatalf("before the commit the group has %v, %v", offsets, err)
	}
	if stable, err := admin.ListCommittedOffsets(ctx, "out"); err != nil || stable["out"][0].Offset != 0 {
		t.Fatalf("before the commit the last stable offset is %v, %v", stable, err)
	}
	must(t, client.EndTransaction(ctx, kgo.TryCommit))
	newPipeline(t, c).await(1)
	if offsets, err := admin.FetchOffsets(kadm.RequireStable(ctx), "g"); err != nil || offsets["in"][0].At != 7 {
		t.Fatalf("after the commit the group has %v, %v", offsets, err)
	}
}

// commitInTxn commits an offset of group g for in-0, in the client's open transaction.
func commitInTxn(t *testing.T, client *kgo.Client, offset int64) {
	id, epoch, err := client.ProducerID(t.Context())
	must(t, err)
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.ProducerID, req.ProducerEpoch = "app", "g", id, epoch
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "in", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, err := req.RequestWith(t.Context(), client)
	if err != nil || resp.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Fatalf("%+v, %v", resp, err)
	}
}
