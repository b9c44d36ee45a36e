package recordcmd

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
)

// endRanges lowers the ends of the ranges to --until.
func (c *consumer) endRanges(ctx context.Context, topics []string, until admin.Position) error {
	stops, _, err := resolveRanges(ctx, c.conn, topics, c.flags.partitions, until, c.flags.committed())
	if err != nil {
		return err
	}
	// A group would commit the later records that are left out, so it stops at the first of them.
	if until.Kind == admin.AtTime && c.flags.group == "" {
		c.untilMs = &until.Value
		err = c.conn.WithClient(ctx, func(ctx context.Context, client *kgo.Client) error {
			return c.passDisorder(ctx, client, stops)
		})
	}
	c.ranges.endAt(stops)
	return err
}

// passDisorder moves each stop past the records before untilMs that follow it.
func (c *consumer) passDisorder(ctx context.Context, client *kgo.Client, stops readRanges) error {
	rests := make(map[admin.TopicPartition]admin.Range)
	for topic, partitions := range stops {
		for partition, stop := range partitions {
			rests[admin.TopicPartition{Topic: topic, Partition: partition}] = admin.Range{Start: stop.next, End: stop.end}
		}
	}
	ends, err := admin.EndsOfTime(ctx, client, rests, *c.untilMs, c.conn.Timeout)
	for p, end := range ends.Offsets {
		stops[p.Topic][p.Partition].next = end
	}
	if ends.Warning != "" {
		c.warn(ends.Warning)
	}
	return err
}
