package admin

import (
	"context"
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
