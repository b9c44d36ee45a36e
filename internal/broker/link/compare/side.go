package compare

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// readTimeout bounds one request with its retries. It outlasts the election of a leader.
const readTimeout = 45 * time.Second

// A Gate is called before each fetch from the source. It returns the throttle, or an error that ends the work.
type Gate func() (*throttle.Limiter, error)

// Partition is a linked partition on both clusters.
type Partition struct {
	number         int32
	source, target *side
	own            *kgo.Client // of the target
	name           string      // on the target
}

// Open returns a partition of a linked topic. It sends no request.
func Open(p *pair.Pair, t *metadata.Topic, number int32, gate Gate) *Partition {
	source := &client{gate: gate, reader: kclient.Reader{Client: p.Source, Topic: t.Link.SourceName, Partition: number, TopicID: t.Link.SourceID}}
	target := &client{reader: kclient.Reader{Client: p.Target, Topic: t.Name, Partition: number, TopicID: t.ID}}
	return &Partition{
		number: number,
		source: &side{log: source, where: "on the source"},
		target: &side{log: target, where: "here"},
		own:    p.Target,
		name:   t.Name,
	}
}

// A side is the partition on one cluster.
type side struct {
	log
	where  string     // in messages
	stable ids.Offset // the last stable offset, as of the last fetch
}

// A log responds as the leader of a partition does.
type log interface {
	// fetch is kclient.Reader.Fetch. A maxBytes of 0 is the default.
	fetch(ctx context.Context, from ids.Offset, committed bool, maxBytes int32) (*kclient.Fetched, error)
	offset(ctx context.Context, bound pair.Bound) (ids.Offset, error)
}

// bound returns one of the side's offsets.
func (s *side) bound(ctx context.Context, bound pair.Bound) (ids.Offset, error) {
	o, err := s.offset(ctx, bound)
	if err != nil {
		return 0, fmt.Errorf("listing its offsets %s: %w", s.where, err)
	}
	return o, nil
}

// client is the log of a cluster.
type client struct {
	reader kclient.Reader
	gate   Gate // nil for no throttle
}

func (c *client) fetch(ctx context.Context, from ids.Offset, committed bool, maxBytes int32) (f *kclient.Fetched, err error) {
	limiter, allowed, err := c.admit(ctx)
	if err != nil {
		return nil, err
	}
	if maxBytes == 0 {
		maxBytes = allowed
	}
	c.reader.Committed = committed
	c.reader.FetchBytes = maxBytes
	c.reader.Timeout = readTimeout
	err = persist(ctx, func(ctx context.Context) (err error) {
		f, err = c.reader.Fetch(ctx, int64(from))
		return err
	})
	if err == nil && limiter != nil {
		for _, b := range f.Batches {
			limiter.Record(len(b))
		}
	}
	return f, err
}

// admit waits for the throttle, and returns how many bytes it allows. Both results are zero without one.
func (c *client) admit(ctx context.Context) (*throttle.Limiter, int32, error) {
	for c.gate != nil {
		limiter, err := c.gate()
		if err != nil {
			return nil, 0, err
		}
		allowed, wait := limiter.Allow(time.Now())
		if wait == 0 {
			return limiter, allowed, nil
		}
		if !kclient.Sleep(ctx, wait) {
			return nil, 0, ctx.Err()
		}
	}
	return nil, 0, nil
}

func (c *client) offset(ctx context.Context, bound pair.Bound) (ids.Offset, error) {
	tp := ids.TopicPartition{Topic: c.reader.Topic, Partition: c.reader.Partition}
	var listed pair.Listed
	err := persist(ctx, func(ctx context.Context) error {
		listed = pair.ListOffsets(ctx, c.reader.Client, []ids.TopicPartition{tp}, bound)[tp]
		return listed.Err
	})
	return listed.Offset, err
}

// persist repeats a request for up to readTimeout while its failure may pass.
func persist(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	passes := func(err error) bool { return kclient.Transient(err) || budget.IsBusy(err) }
	return kclient.Retry(ctx, passes, func() error { return request(ctx) })
}
