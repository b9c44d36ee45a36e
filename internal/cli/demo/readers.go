package demo

import (
	"bytes"
	"context"
	"math"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/streams"
)

// packingTime is what the warehouse takes for an order, which is longer than the time between two.
const packingTime = 400 * time.Millisecond

// deadDomain is where mail never arrives.
const deadDomain = "gone.example"

// consumer returns a member of a group that takes the given time for each record.
func (s *shop) consumer(group, id string, work time.Duration, topics ...string) func(context.Context) error {
	return func(ctx context.Context) error {
		client, err := s.client(id, append(kclient.Consumer(), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...),
			kgo.AutoCommitInterval(time.Second), kgo.FetchMaxPartitionBytes(1<<10))...)
		if err != nil {
			return err
		}
		defer client.Close()
		for ctx.Err() == nil {
			fetches := client.PollRecords(ctx, 3)
			if err := fetches.Err(); err != nil {
				return err
			}
			kclient.Sleep(ctx, work*time.Duration(fetches.NumRecords()))
		}
		return nil
	}
}

// sendMail works on the queue. A mail without an address fails at once, and one to deadDomain after
// all its attempts.
func (s *shop) sendMail(ctx context.Context) error {
	client, err := s.client("mailer-1", append(kclient.ShareConsumer(), kgo.ShareGroup(mailer), kgo.ConsumeTopics(emails))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		for mail := range fetches.RecordsAll() {
			switch {
			case !bytes.Contains(mail.Value, []byte("@")):
				mail.Ack(kgo.AckReject)
			case bytes.Contains(mail.Value, []byte(deadDomain)):
				mail.Ack(kgo.AckRelease)
			default:
				mail.Ack(kgo.AckAccept)
			}
		}
		if err := fetches.Err(); err != nil {
			return err
		}
	}
	return nil
}

type productSales struct {
	Orders  int64   `json:"orders"`
	Revenue float64 `json:"revenue"`
}

// countSales is the Streams job. It sums up the orders of each product, exactly once.
func (s *shop) countSales(ctx context.Context) error {
	in := streams.NewTopic(orders, streams.String, s.orderSerde())
	out := streams.NewTopic(sales, streams.String, streams.JSON[productSales]())
	app, err := streams.New("shop-stats", func(b *streams.Builder) {
		streams.Register(b, streams.JSON[productSales]())
		amounts := streams.Map(streams.From(b, in), func(_ string, o order) (string, float64) { return o.Product, o.Amount })
		streams.Aggregate(amounts, "sales", func(sum productSales, _ string, amount float64) productSales {
			return productSales{sum.Orders + 1, math.Round((sum.Revenue+amount)*100) / 100}
		}, streams.InMemory()).Stream().To(out)
	}, streams.Brokers(s.Brokers...), streams.ClientOptions(s.Kafka...), streams.StateDir(filepath.Join(s.Dir, "streams")), streams.ExactlyOnce(),
		streams.CommitInterval(time.Second), streams.Logger(s.Logger))
	if err != nil {
		return err
	}
	return app.Run(ctx)
}
