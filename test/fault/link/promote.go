//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// newProducersBit is the attribute of the first batch that a promoted partition gets from its own cluster.
const newProducersBit = 1 << 14

func (s *stage) verify(ctx context.Context) error {
	report, err := s.link(ctx, "verify")
	fmt.Print(report)
	return err
}

// promote wants every partition to go on at the source's end, and to keep what it has.
func (s *stage) promote(ctx context.Context) error {
	report, err := s.link(ctx, "promote", "--wait", "2m")
	if err != nil {
		return err
	}
	fmt.Print(report)
	if err := s.writeOwn(ctx); err != nil {
		return err
	}
	for _, t := range topics {
		if err := s.checkPromoted(ctx, t); err != nil {
			return fmt.Errorf("topic %s: %w", t.name, err)
		}
	}
	return nil
}

// ownKeys has the keys of what writeOwn writes to each partition, as a consumer reads them.
var ownKeys = map[isolation][]string{
	committed:   {"own idempotent", "own committed"},
	uncommitted: {"own idempotent", "own aborted", "own committed"},
}

// writeOwn uses the target's first producer ids, which the source has given out too.
func (s *stage) writeOwn(ctx context.Context) error {
	if err := write(ctx, s.target.client, everywhere("own idempotent")...); err != nil {
		return err
	}
	client, err := s.target.newClient(kgo.TransactionalID("writer-0"))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, key := range []string{"own aborted", "own committed"} {
		if err := client.BeginTransaction(); err != nil {
			return err
		}
		if err := write(ctx, client, everywhere(key)...); err != nil {
			return err
		}
		if err := client.EndTransaction(ctx, key == "own committed"); err != nil {
			return err
		}
	}
	return nil
}

func (s *stage) checkPromoted(ctx context.Context, t topic) error {
	err := await(ctx, "the markers are written", func(ctx context.Context) error {
		all, err := s.target.bounds(ctx, t.name)
		if err == nil && slices.ContainsFunc(all, func(b bounds) bool { return b.stable != b.end }) {
			err = fmt.Errorf("a transaction is open: %+v", all)
		}
		return err
	})
	if err != nil {
		return err
	}
	source, err := s.source.read(ctx, t.name, patience)
	if err != nil {
		return err
	}
	target, err := s.target.read(ctx, t.name, patience)
	if err != nil {
		return err
	}
	for p := range source {
		for _, level := range isolations {
			end := source[p][level][len(source[p][level])-1].Offset + 1
			all := target[p][level]
			own := slices.IndexFunc(all, func(r *kgo.Record) bool { return r.Offset == end })
			if own < 0 || !slices.EqualFunc(all[own:], ownKeys[level], func(r *kgo.Record, key string) bool { return string(r.Key) == key }) {
				return fmt.Errorf("partition %d under %s does not have %q from offset %d on", p, level, ownKeys[level], end)
			}
			target[p][level] = all[:own]
		}
		if err := t.compareViews(source[p], target[p]); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
	}
	return nil
}

// readWithKafkaTools checks that Java takes the batch with newProducersBit, from the files and from a broker.
func (s *stage) readWithKafkaTools(ctx context.Context) error {
	id := partitionID{topic: orders.name}
	if err := s.dumpLog(ctx, id); err != nil {
		return err
	}
	views, err := s.target.read(ctx, id.topic, patience)
	if err != nil {
		return err
	}
	for _, level := range isolations {
		var want strings.Builder
		for _, r := range views[id.partition][level] {
			fmt.Fprintf(&want, "Offset:%d\t%s\n", r.Offset, r.Value)
		}
		got, err := output(ctx, s.kafka, "kafka-console-consumer", "--bootstrap-server", s.target.Addresses(), "--topic", id.topic,
			"--partition", fmt.Sprint(id.partition), "--offset", "earliest", "--isolation-level", string(level),
			"--max-messages", fmt.Sprint(len(views[id.partition][level])), "--formatter-property", "print.offset=true")
		if err != nil {
			return err
		}
		if got != want.String() {
			return fmt.Errorf("under %s, Kafka's console consumer prints %d bytes that end with %q, and not the %d that end with %q",
				level, len(got), got[max(0, len(got)-100):], want.Len(), want.String()[want.Len()-100:])
		}
	}
	return nil
}

func (s *stage) dumpLog(ctx context.Context, id partitionID) error {
	if err := s.target.awaitWhole(ctx); err != nil {
		return err
	}
	node := s.target.Nodes[0]
	batches, err := readBatches(node, id)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(batches, func(b []byte) bool { return binary.BigEndian.Uint16(b[attributesAt:])&newProducersBit != 0 }) {
		return fmt.Errorf("no batch of %v has the attribute for new producers", id)
	}
	dump, err := output(ctx, s.kafka, "kafka-dump-log", "--deep-iteration", "--files", strings.Join(segments(node, id), ","))
	if err != nil {
		return err
	}
	if valid := strings.Count(dump, "isvalid: true"); valid != len(batches) {
		return fmt.Errorf("kafka-dump-log finds %d valid batches of %d", valid, len(batches))
	}
	return nil
}
