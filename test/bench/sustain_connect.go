package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/test/bench/internal/measure"
)

// A wire is a stream whose owner decides when to send.
type wire struct {
	stream
	formatter *kmsg.RequestFormatter
	frame     []byte
	nextID    int32
}

// dialWire opens a connection that closes when ctx ends.
func (c *config) dialWire(ctx context.Context, broker kadm.BrokerDetail) (*wire, error) {
	conn, err := c.dial(ctx, "tcp", net.JoinHostPort(broker.Host, fmt.Sprint(broker.Port)))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &wire{
		stream:    stream{conn: conn, latency: measure.NewHistogram()},
		formatter: kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")),
	}, nil
}

func (w *wire) write(req kmsg.Request) error {
	w.frame = w.formatter.AppendRequest(w.frame[:0], req, w.nextID)
	w.nextID++
	_, err := w.conn.Write(w.frame)
	return err
}

// connect opens the producers, and the consumers at the offsets in next.
func (s *sustain) connect(ctx context.Context, next map[int32]int64) error {
	meta, err := s.admin.Metadata(ctx, s.topic)
	if err := errors.Join(err, meta.Topics.Error()); err != nil {
		return err
	}
	led := map[int32][]int32{}
	for _, p := range meta.Topics[s.topic].Partitions.Sorted() {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d has no leader", p.Partition)
		}
		led[p.Leader] = append(led[p.Leader], p.Partition)
	}
	for _, broker := range meta.Brokers {
		if partitions := led[broker.NodeID]; len(partitions) > 0 {
			if err := s.connectTo(ctx, broker, partitions, next); err != nil {
				return err
			}
		}
	}
	if s.step.Offered == 0 {
		return nil
	}
	for i, p := range s.producers {
		share := float64(len(p.partitions)) / float64(len(next)*s.conns)
		gap := time.Duration(float64(s.batchBytes()) / (share * s.step.Offered * 1e6) * float64(time.Second))
		p.schedule = schedule{gap: gap, phase: gap * time.Duration(i) / time.Duration(len(s.producers))}
	}
	return nil
}

// connectTo opens producers that each write to all the partitions, and consumers that divide them.
func (s *sustain) connectTo(ctx context.Context, broker kadm.BrokerDetail, partitions []int32, next map[int32]int64) error {
	for i := range s.conns {
		w, err := s.dialWire(ctx, broker)
		if err != nil {
			return err
		}
		s.producers = append(s.producers, newPacedProducer(s, w, partitions, i*len(partitions)/s.conns))
	}
	for i := range min(s.conns, len(partitions)) {
		w, err := s.dialWire(ctx, broker)
		if err != nil {
			return err
		}
		offsets := map[int32]int64{}
		for j := i; j < len(partitions); j += s.conns {
			offsets[partitions[j]] = next[partitions[j]]
		}
		s.tails = append(s.tails, newTail(w, s.topic, offsets, tailFetchBytes, s.consumed))
	}
	return nil
}
