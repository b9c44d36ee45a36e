package main

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/bench/internal/sustained"
)

// tailFetchBytes lets one consumer keep up with several producers of its partition.
const tailFetchBytes = 8 << 20

// A tail reads partitions of one broker in a fetch session, without decoding records.
type tail struct {
	wire    *wire
	topic   string
	offsets map[int32]int64
	visit   func(partition int32, batch []byte)
	read    func(flight) error
	req     *kmsg.FetchRequest
	changed []kmsg.FetchRequestTopicPartition // what the session does not know yet
}

func newTail(w *wire, topic string, offsets map[int32]int64, maxBytes int32, visit func(int32, []byte)) *tail {
	req := kmsg.NewPtrFetchRequest()
	req.Version = maxFetchVersion
	req.MaxWaitMillis = 500
	req.MinBytes = 1
	req.MaxBytes = maxBytes
	req.SessionEpoch = 0
	t := &tail{wire: w, topic: topic, offsets: offsets, visit: visit, read: w.receiver(req), req: req}
	w.answer = func(_ int, resp kmsg.Response) (int, int, error) { return 0, 0, t.take(resp.(*kmsg.FetchResponse)) }
	return t
}

// follow fetches until that fails or the connection is closed.
func (t *tail) follow() error {
	for {
		if err := t.fetch(); err != nil {
			return fmt.Errorf("fetch: %w", err)
		}
	}
}

func (t *tail) announce(partition int32) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = partition
	p.FetchOffset = t.offsets[partition]
	p.PartitionMaxBytes = t.req.MaxBytes
	t.changed = append(t.changed, p)
}

func (t *tail) fetch() error {
	if t.req.SessionID == 0 {
		t.changed = t.changed[:0]
		for partition := range t.offsets {
			t.announce(partition)
		}
	}
	t.req.Topics = t.req.Topics[:0]
	if len(t.changed) > 0 {
		t.req.Topics = append(t.req.Topics, kmsg.FetchRequestTopic{Topic: t.topic, Partitions: t.changed})
	}
	if err := t.wire.write(t.req); err != nil {
		return err
	}
	t.changed = t.changed[:0]
	return t.read(flight{})
}

func (t *tail) take(resp *kmsg.FetchResponse) error {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	if resp.SessionID != 0 {
		t.req.SessionID = resp.SessionID
		t.req.SessionEpoch++
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
			for batch := range wholeBatches(p.RecordBatches) {
				t.visit(p.Partition, batch)
			}
			if next, records := walkBatches(p.RecordBatches); records > 0 {
				t.offsets[p.Partition] = next
				t.announce(p.Partition)
			}
		}
	}
	return nil
}

// consumed books a batch, unless an earlier step left it behind.
func (s *sustain) consumed(partition int32, batch []byte) {
	if due, ours := dueOf(batch, s.start); ours {
		offset := int64(binary.BigEndian.Uint64(batch))
		s.ledger.Consumed(sustained.Batch{Partition: partition, Offset: offset, Due: due}, s.now())
	}
}
