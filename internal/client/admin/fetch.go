package admin

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// A scanner reads ranges of partitions. Its timeout bounds each fetch, and not a whole scan.
type scanner struct {
	client  *kgo.Client
	timeout time.Duration
	ids     map[string][16]byte // of the topics that it has seen, so that it notices one that is recreated
}

func newScanner(client *kgo.Client, timeout time.Duration) scanner {
	return scanner{client: client, timeout: timeout, ids: map[string][16]byte{}}
}

func (s scanner) reader(p TopicPartition) kclient.Reader {
	return kclient.Reader{Client: s.client, Topic: p.Topic, Partition: p.Partition, TopicID: s.ids[p.Topic], Timeout: s.timeout}
}

// scan calls each for the records of a range, as kclient.Reader.Read does.
func (s scanner) scan(ctx context.Context, p TopicPartition, r Range, each func(*kgo.Record) error) error {
	reader := s.reader(p)
	err := reader.Read(ctx, r.Start, r.End, each)
	s.ids[p.Topic] = reader.TopicID
	return err
}

// FirstRecord returns the first record of the first partition of a topic that has one, or nil.
func FirstRecord(ctx context.Context, client *kgo.Client, topic string, timeout time.Duration) (first *kgo.Record, err error) {
	partitions, err := SelectPartitions(ctx, client, []TopicPartition{{Topic: topic, Partition: AllPartitions}})
	if err != nil {
		return nil, err
	}
	ranges, err := ListRanges(ctx, client, partitions)
	for i := 0; i < len(partitions) && err == nil; i++ {
		err = newScanner(client, timeout).scan(ctx, partitions[i], ranges[partitions[i]], func(r *kgo.Record) error {
			first = r
			return errFound
		})
	}
	if first != nil {
		return first, nil
	}
	return nil, err
}

var errFound = errors.New("found")
