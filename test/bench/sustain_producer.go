package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/bench/internal/measure"
	"github.com/moldau/moldau/test/bench/internal/sustained"
)

const (
	// The defaults of Java's producer.
	maxInFlight     = 5
	maxRequestBytes = 1 << 20

	// Producers wait while the consumers are this far behind, so that retention does not overtake them.
	maxLagBytes = 256 << 20
)

// A schedule has batch n due at phase + n*gap. The zero value has no due times, and saturates.
type schedule struct{ phase, gap time.Duration }

func (s schedule) due(n int64, now time.Duration) time.Duration {
	if s.gap == 0 {
		return now
	}
	return s.phase + time.Duration(n)*s.gap
}

func (s schedule) dueBefore(t time.Duration) int64 {
	if s.gap == 0 {
		return 0
	}
	return int64((t - s.phase + s.gap - 1) / s.gap)
}

// markOf returns the last 16 bytes of a batch's last value, which only the count of headers follows.
func markOf(batch []byte) []byte { return batch[len(batch)-17 : len(batch)-1] }

// markBatch writes the step's start and the due time into a prepared batch. Its timestamps
// advance too, because a broker's time index would otherwise have no work.
func markBatch(batch []byte, start time.Time, due time.Duration) {
	binary.BigEndian.PutUint64(markOf(batch), uint64(start.UnixNano()))
	binary.BigEndian.PutUint64(markOf(batch)[8:], uint64(due))
	timestamp := uint64(start.Add(due).UnixMilli())
	binary.BigEndian.PutUint64(batch[batchFirstTime:], timestamp)
	binary.BigEndian.PutUint64(batch[batchMaxTime:], timestamp)
	binary.BigEndian.PutUint32(batch[batchCRC:], crc32.Checksum(batch[batchAttributes:], crc32.MakeTable(crc32.Castagnoli)))
}

// dueOf returns the due time of a batch, if it is of the step with that start.
func dueOf(batch []byte, start time.Time) (time.Duration, bool) {
	mark := markOf(batch)
	return time.Duration(binary.BigEndian.Uint64(mark[8:])), binary.BigEndian.Uint64(mark) == uint64(start.UnixNano())
}

// A pacedProducer writes to the partitions of one broker in turn. send and receive run concurrently.
type pacedProducer struct {
	step       *sustain
	wire       *wire
	schedule   schedule
	partitions []int32
	slots      chan struct{}          // one for each request without a response
	flights    chan []sustained.Batch // the batches of those requests

	// These belong to send.
	req      *kmsg.ProduceRequest
	prepared [][]byte
	turn     int
	sent     int64
}

func newPacedProducer(s *sustain, w *wire, partitions []int32, turn int) *pacedProducer {
	p := &pacedProducer{
		step: s, wire: w, partitions: partitions, turn: turn,
		slots:   make(chan struct{}, maxInFlight),
		flights: make(chan []sustained.Batch, maxInFlight),
		req: &kmsg.ProduceRequest{
			Version: maxProduceVersion, Acks: -1, TimeoutMillis: 30_000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: s.topic}},
		},
	}
	batch := newBatch(s.perBatch, sustainRecordSize)
	for range max(1, maxRequestBytes/len(batch)) {
		p.prepared = append(p.prepared, slices.Clone(batch))
	}
	return p
}

func (p *pacedProducer) send(ctx context.Context) error {
	defer close(p.flights)
	alarm, err := measure.NewAlarm()
	if err != nil {
		return err
	}
	defer alarm.Close()
	s := p.step
	for {
		select {
		case p.slots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		for s.ledger.LagBytes() > maxLagBytes && s.now() < s.end()+sendGrace && ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		free := s.now()
		due := p.schedule.due(p.sent, free)
		if due >= s.end() || free >= s.end()+sendGrace || s.filled() {
			return nil
		}
		if err := alarm.Sleep(due - free); err != nil {
			return err
		}
		p.flights <- p.gather(min(s.now(), s.end()-1))
		s.ledger.Sending(max(due, free), s.now())
		if err := p.wire.write(p.req); err != nil {
			return err
		}
	}
}

// gather fills the request with the batches that are due, at most one for each partition.
func (p *pacedProducer) gather(now time.Duration) []sustained.Batch {
	var batches []sustained.Batch
	topic := &p.req.Topics[0]
	topic.Partitions = topic.Partitions[:0]
	for range p.partitions {
		due := p.schedule.due(p.sent, now)
		if due > now || len(batches) == len(p.prepared) {
			break
		}
		p.turn = (p.turn + 1) % len(p.partitions)
		if p.step.stagger && rand.IntN(len(p.partitions)) > p.turn { // never skips the last
			continue
		}
		partition, records := p.partitions[p.turn], p.prepared[len(batches)]
		markBatch(records, p.step.start, due)
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records})
		batches = append(batches, sustained.Batch{Partition: partition, Due: due})
		p.sent++
	}
	return batches
}

func (p *pacedProducer) receive() error {
	var batches []sustained.Batch
	p.wire.answer = func(_ int, resp kmsg.Response) (int, int, error) {
		return 0, 0, p.book(batches, resp.(*kmsg.ProduceResponse))
	}
	read := p.wire.receiver(&kmsg.ProduceRequest{Version: maxProduceVersion})
	for batches = range p.flights {
		if err := read(flight{}); err != nil {
			return err
		}
		<-p.slots
	}
	return nil
}

func (p *pacedProducer) book(batches []sustained.Batch, resp *kmsg.ProduceResponse) error {
	if len(resp.Topics) != 1 {
		return fmt.Errorf("a produce response has %d topics", len(resp.Topics))
	}
	now, results := p.step.now(), resp.Topics[0].Partitions
	for _, b := range batches {
		i := slices.IndexFunc(results, func(r kmsg.ProduceResponseTopicPartition) bool { return r.Partition == b.Partition })
		if i < 0 {
			return fmt.Errorf("a produce response lacks partition %d", b.Partition)
		}
		if err := kerr.ErrorForCode(results[i].ErrorCode); err != nil {
			p.step.ledger.Failed(err)
			continue
		}
		b.Offset = results[i].BaseOffset
		p.step.ledger.Acknowledged(b, now)
	}
	return nil
}
