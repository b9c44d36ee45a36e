//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/test/harness/nodes"
	"github.com/moldau/moldau/test/harness/proxy"
)

const group = "billing"

// migrationConfig is the config of "A migration" in docs/use/connect/mirror.md.
func migrationConfig() map[string]string {
	return map[string]string{
		"connector.class": "MirrorSourceConnector", "tasks.max": "2", "exactly.once.support": "required",
		"source.cluster.alias": "old", "source.cluster.bootstrap.servers": *linkAddr,
		"replication.policy.class": "identity", "provenance.header.enabled": "false",
		"sync.group.offsets.enabled": "true", "sync.group.offsets.interval.seconds": "2",
	}
}

// counts has a number of records for each partition. The key of a record is its number among the
// committed records of its partition.
type counts [partitions]int

func (c counts) sum() (n int) {
	for _, count := range c {
		n += count
	}
	return n
}

type migration struct {
	link          *proxy.Proxy
	worker        *nodes.Node
	written, read counts // on the source
}

func migrate(ctx context.Context) (err error) {
	source := kadm.NewClient(newClient(*sourceAddr))
	defer source.Close()
	err = await(ctx, "the source", patience, func() error {
		_, err := source.CreateTopic(ctx, partitions, 1, map[string]*string{"retention.ms": new("-1")}, topic)
		return err
	})
	if err != nil {
		return err
	}
	var m migration
	if m.link, err = proxy.New(*linkAddr, *linkedAddr); err != nil {
		return err
	}
	defer m.link.Close()
	if m.worker, err = startWorker("go", "enabled"); err != nil {
		return err
	}
	defer func() { m.worker.Kill() }()
	if err := putConnector(ctx, migrationConfig()); err != nil {
		return err
	}
	var errs [3]error
	var wg sync.WaitGroup
	end := time.Now().Add(*duration)
	wg.Go(func() { errs[0] = m.produce(ctx, end) })
	wg.Go(func() { errs[1] = m.consume(ctx, end) })
	wg.Go(func() { errs[2] = m.disturb(ctx) })
	wg.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	if err := m.compare(ctx); err != nil {
		return err
	}
	return m.moveGroup(ctx)
}

// produce writes transactions, of which every tenth is aborted.
func (m *migration) produce(ctx context.Context, end time.Time) error {
	client := newClient(*sourceAddr, kgo.TransactionalID("load"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	for i := 0; time.Now().Before(end) && sleep(ctx, 20*time.Millisecond); i++ {
		next := m.written
		var batch []*kgo.Record
		for range 300 {
			p := rand.N[int32](partitions)
			r := &kgo.Record{
				Topic: topic, Partition: p, Key: fmt.Append(nil, next[p]), Timestamp: time.Now().Add(-rand.N(time.Hour)),
				Headers: []kgo.RecordHeader{{Key: "transaction", Value: fmt.Append(nil, i)}},
			}
			if next[p]++; next[p]%50 != 0 {
				r.Value = fmt.Appendf(nil, "%0100d", rand.Int64())
			}
			batch = append(batch, r)
		}
		commit := i%10 != 9
		if err := cmp.Or(client.BeginTransaction(), client.ProduceSync(ctx, batch...).FirstErr(), client.EndTransaction(ctx, kgo.TransactionEndTry(commit))); err != nil {
			return fmt.Errorf("writing to the source: %w", err)
		}
		if commit {
			m.written = next
		}
	}
	return ctx.Err()
}

// consume reads the source as a group that is slower than the producer, and so ends far behind.
func (m *migration) consume(ctx context.Context, end time.Time) error {
	client := newClient(*sourceAddr, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(), kgo.FetchMaxPartitionBytes(16<<10))
	defer client.Close()
	polling, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	for sleep(polling, 200*time.Millisecond) {
		polled := client.PollRecords(polling, 333).Records()
		for _, r := range polled {
			m.read[r.Partition]++
		}
		if err := client.CommitRecords(ctx, polled...); err != nil {
			return fmt.Errorf("committing on the source: %w", err)
		}
	}
	return ctx.Err()
}

// disturb goes through its faults once during the load, and leaves a delay of 20 ms.
func (m *migration) disturb(ctx context.Context) (err error) {
	delay := func(d time.Duration) func() { return func() { m.link.Delay(d) } }
	restart := func() {
		m.worker.Kill()
		var next *nodes.Node
		if next, err = startWorker("go", "enabled"); err == nil {
			m.worker = next
		}
	}
	steps := []struct {
		name    string
		do      func()
		percent time.Duration // of the load, until the next step
	}{
		{"delay of 20 ms", delay(20 * time.Millisecond), 12},
		{"connections are reset", m.link.Reset, 5},
		{"link is cut", m.link.Swallow, 25},
		{"link is back", m.link.Reset, 8},
		{"delay of 250 ms", delay(250 * time.Millisecond), 10},
		{"worker is killed", restart, 20},
		{"link is cut", m.link.Swallow, 5},
		{"link is back", m.link.Reset, 5},
		{"delay of 20 ms", delay(20 * time.Millisecond), 0},
	}
	for _, step := range steps {
		log.Printf("%s; it has carried %d KiB", step.name, m.link.Carried()>>10)
		if step.do(); err != nil || !sleep(ctx, *duration*step.percent/100) {
			break
		}
	}
	return cmp.Or(err, ctx.Err())
}
