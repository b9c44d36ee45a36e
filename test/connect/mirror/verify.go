//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"log"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// readTo passes records to visit until it has seen the last written record of each partition that
// is not at its end already.
func (m *migration) readTo(ctx context.Context, client *kgo.Client, from counts, visit func(r *kgo.Record, number int) error) error {
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for next := from; next != m.written; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("after %v of %v records: %w", next, m.written, err)
		}
		for r := range fetches.RecordsAll() {
			number, _ := strconv.Atoi(string(r.Key))
			if err := visit(r, number); err != nil {
				return err
			}
			next[r.Partition] = number + 1
		}
	}
	return nil
}

// compare checks that the target has the source's records, in order and each once.
func (m *migration) compare(ctx context.Context) error {
	var hashes [2][partitions][]uint64
	seed := maphash.MakeSeed()
	for side, addr := range []string{*sourceAddr, *targetAddr} {
		err := m.readTo(ctx, newClient(addr, kgo.ConsumeTopics(topic)), counts{}, func(r *kgo.Record, number int) error {
			seen := &hashes[side][r.Partition]
			if number != len(*seen) {
				return fmt.Errorf("offset %d of partition %d has record %d instead of %d", r.Offset, r.Partition, number, len(*seen))
			}
			*seen = append(*seen, maphash.Bytes(seed, fmt.Appendf(nil, "%d %t %s %s", r.Timestamp.UnixMilli(), r.Value == nil, r.Value, r.Headers)))
			return nil
		})
		if err != nil {
			return fmt.Errorf("reading %s: %w", addr, err)
		}
	}
	for p := range partitions {
		if !slices.Equal(hashes[0][p], hashes[1][p]) {
			return fmt.Errorf("the records of partition %d differ in a timestamp, value or header", p)
		}
	}
	if carried := m.link.Carried(); m.read.sum() == 0 || carried < 100*int64(m.written.sum()) {
		return fmt.Errorf("the run proves nothing: the group read %d of %d records, and the link carried %d bytes", m.read.sum(), m.written.sum(), carried)
	}
	log.Printf("ok: the copy equals the source's %d committed records", m.written.sum())
	return nil
}

// moveGroup waits until the mirror has translated the group's last offsets, and has the group read
// the rest on the target.
func (m *migration) moveGroup(ctx context.Context) error {
	source, target := kadm.NewClient(newClient(*sourceAddr)), kadm.NewClient(newClient(*targetAddr))
	defer source.Close()
	defer target.Close()
	last, err := source.FetchOffsets(ctx, group)
	if err != nil {
		return err
	}
	err = await(ctx, "the group's offsets", patience, func() error {
		translated, err := target.FetchOffsets(ctx, group)
		for p, o := range last[topic] {
			if got := translated[topic][p].Metadata; got != fmt.Sprint("moldau.mirror.source.offset=", o.At) {
				err = errors.Join(err, fmt.Errorf("partition %d is at %d on the source, and the target has %q", p, o.At, got))
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	// A partition without an offset would start at its end, and so time out.
	member := newClient(*targetAddr, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
	next, again := m.read, 0
	err = m.readTo(ctx, member, m.read, func(r *kgo.Record, number int) error {
		switch {
		case number > next[r.Partition]:
			return fmt.Errorf("the group skips from record %d to %d in partition %d", next[r.Partition], number, r.Partition)
		case number < next[r.Partition]:
			again++
		default:
			next[r.Partition]++
		}
		return nil
	})
	if err == nil {
		log.Printf("ok: the group moved %d records behind the end, skipped none and read %d again", m.written.sum()-m.read.sum(), again)
	}
	return err
}
