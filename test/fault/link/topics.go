//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A topic is one of the load.
type topic struct {
	name string
	// before and after are its partitions until and since the source has grown. 0 means that it does not exist.
	before, after int32
	configs       string
	// compacted is set if Kafka cleans it, and purged if it also removes tombstones and markers within seconds.
	compacted, purged bool
	noTransactions    bool
}

const (
	eagerCleaning = "cleanup.policy=compact segment.ms=2000 min.cleanable.dirty.ratio=0.01 "
	// retention is longer than any fault lets the link fall behind.
	retention = 2 * time.Minute
)

var (
	orders   = topic{name: "orders", before: 3, after: 5, configs: "segment.ms=20000"}
	late     = topic{name: "late", after: 2, configs: "message.timestamp.type=LogAppendTime"}
	expiring = topic{name: "expiring", before: 2, after: 2, configs: fmt.Sprint("segment.ms=5000 retention.ms=", retention.Milliseconds())}

	topics = []topic{
		orders, late, expiring,
		{name: "table", before: 3, after: 3, configs: eagerCleaning + "delete.retention.ms=86400000", compacted: true},
		{name: "purged", before: 2, after: 2, configs: eagerCleaning + "delete.retention.ms=3000", compacted: true, purged: true, noTransactions: true},
		{name: "purged-txn", before: 2, after: 2, configs: eagerCleaning + "delete.retention.ms=3000", compacted: true, purged: true},
	}
)

func (t topic) partitions(grown bool) int32 {
	if grown {
		return t.after
	}
	return t.before
}

func (s *stage) createLink(ctx context.Context) error {
	for _, t := range topics {
		if t.before == 0 {
			continue
		}
		if err := s.createTopic(ctx, t, t.before); err != nil {
			return err
		}
	}
	var addresses []string
	for i, p := range s.line {
		p.Delay(usualDelay)
		addresses = append(addresses, s.address(proxyPorts+i+1))
	}
	_, err := s.link(ctx, "create", "--source", strings.Join(addresses, ","), "--topics", ".*")
	return err
}

func (s *stage) createTopic(ctx context.Context, t topic, partitions int32) error {
	configs := map[string]*string{"min.insync.replicas": new("2")}
	for config := range strings.FieldsSeq(t.configs) {
		name, value, _ := strings.Cut(config, "=")
		configs[name] = &value
	}
	return await(ctx, "the source has topic "+t.name, func(ctx context.Context) error {
		_, err := s.source.admin.CreateTopic(ctx, partitions, 3, configs, t.name)
		return unless(err, kerr.TopicAlreadyExists)
	})
}

// unless returns nil for the error with which a broker says that an earlier attempt has succeeded.
func unless(err, done error) error {
	if errors.Is(err, done) {
		return nil
	}
	return err
}

// changeTopics deletes records again and again, and lets the source grow after a third of the run.
func (s *stage) changeTopics(ctx, lasting context.Context) error {
	began := time.Now()
	for sleep(lasting, 5*time.Second) {
		_ = s.deleteCopied(lasting) // a side may be down; the judge wants some to have succeeded
		if time.Since(began) > s.duration/3 && !s.grown.Load() {
			if err := s.grow(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteCopied deletes from the first partition of expiring what the target has, but for a few records.
// The other partition is left to retention.
func (s *stage) deleteCopied(ctx context.Context) error {
	const kept = 100
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	copied, err := s.target.bounds(ctx, expiring.name)
	if err != nil {
		return err
	}
	var before kadm.Offsets
	before.AddOffset(expiring.name, 0, max(0, copied[0].stable-kept), -1)
	_, err = s.source.admin.DeleteRecords(ctx, before)
	return err
}

func (s *stage) grow(ctx context.Context) error {
	say("source: adding partitions and a topic")
	err := await(ctx, "orders has more partitions", func(ctx context.Context) error {
		grown, err := s.source.admin.UpdatePartitions(ctx, int(orders.after), orders.name)
		return unless(cmp.Or(err, grown.Error()), kerr.InvalidPartitions)
	})
	if err == nil {
		err = s.createTopic(ctx, late, late.after)
	}
	s.grown.Store(true)
	return err
}

// settleSource ends retention and cleaning, so that the judge reads logs that stand still. It waits for the
// end of all transactions, and gives each partition a last record that no cleaner removes.
func (s *stage) settleSource(ctx context.Context) error {
	still := []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}, {Name: "min.compaction.lag.ms", Value: new("86400000")}}
	for _, t := range topics {
		err := await(ctx, t.name+" stands still on the source", func(ctx context.Context) error {
			altered, err := s.source.admin.AlterTopicConfigs(ctx, still, t.name)
			if err == nil {
				err = altered[0].Err
			}
			if err != nil {
				return err
			}
			all, err := s.source.bounds(ctx, t.name)
			if err == nil && slices.ContainsFunc(all, func(b bounds) bool { return b.stable != b.end }) {
				return fmt.Errorf("a transaction is open: %+v", all)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return s.markSource(ctx, "last")
}

// markSource writes a record to every partition of the load.
func (s *stage) markSource(ctx context.Context, key string) error {
	client, err := s.source.newClient() // knows all partitions
	if err != nil {
		return err
	}
	defer client.Close()
	return write(ctx, client, everywhere(key)...)
}

// everywhere returns a record for each partition of the load.
func everywhere(key string) (records []*kgo.Record) {
	for _, t := range topics {
		for partition := range t.after {
			records = append(records, &kgo.Record{Topic: t.name, Partition: partition, Key: []byte(key), Value: []byte(key)})
		}
	}
	return records
}

func write(ctx context.Context, client *kgo.Client, records ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return client.ProduceSync(ctx, records...).FirstErr()
}
