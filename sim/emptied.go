package sim

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/record"
)

// findEmptied adds the last batch of each producer to the findings, if the view lacks it. Compaction
// keeps that batch without its records, and a fetch skips those at the start of a response.
func (f *findings) findEmptied(cl *client, p *partition, pv *partitionView, c *cut) error {
	sequences, err := lastSequences(cl, p)
	if err != nil {
		return err
	}
	for _, seen := range lastFive(p, f.has) {
		last := sequences[seen.producer.id]
		if last < seen.sequence+int32(seen.records) {
			continue
		}
		i := slices.IndexFunc(p.batches, func(b *batch) bool {
			return b.producer == seen.producer && b.sequence+int32(b.records)-1 == last && b.asked <= c.to && b.dead > c.from
		})
		if i < 0 {
			return fmt.Errorf("producer %d is at sequence %d, where no batch that it sent ends", seen.producer.id, last)
		}
		b := p.batches[i]
		if f.at[b], err = sendAgain(cl, b); err != nil {
			return err
		}
		if err := f.checkEmptied(b, seen, pv, c); err != nil {
			return fmt.Errorf("%v of %s-%d is acknowledged at %d when sent again, but %w", b, p.topic.name, p.index, f.at[b], err)
		}
	}
	return nil
}

func (f *findings) has(b *batch) bool {
	_, found := f.at[b]
	return found
}

// checkEmptied returns an error unless compaction explains why b, which follows seen, is not in the view.
func (f *findings) checkEmptied(b, seen *batch, pv *partitionView, c *cut) error {
	at, end := f.at[b], f.at[b]+int64(b.records)
	if b.acked < never && b.offset != at {
		return fmt.Errorf("it was written at %d", b.offset)
	}
	overlaps := func(o record.Batch) bool { return int64(o.BaseOffset()) < end && at < int64(o.NextOffset()) }
	if at <= f.at[seen] || end > pv.end || slices.ContainsFunc(pv.batches, overlaps) {
		return fmt.Errorf("that is no gap after %d", f.at[seen])
	}
	for _, e := range b.entries {
		latest, found := f.keys[b.partition][e.key]
		if found && latest < end || !found && !b.partition.mayBeGone(e.key, at, c) {
			return fmt.Errorf("nothing has replaced its %q", e.key)
		}
	}
	return nil
}

// lastSequences returns the last sequence number that the broker knows of each producer.
func lastSequences(cl *client, p *partition) (map[int64]int32, error) {
	req := kmsg.NewPtrDescribeProducersRequest()
	req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: p.topic.name, Partitions: []int32{p.index}}}
	resp, err := ask[*kmsg.DescribeProducersResponse](cl, req, 0)
	if err != nil {
		return nil, err
	}
	described := resp.Topics[0].Partitions[0]
	sequences := make(map[int64]int32)
	for _, active := range described.ActiveProducers {
		sequences[active.ProducerID] = active.LastSequence
	}
	return sequences, refused(described.ErrorCode, "producers of %s-%d", p.topic.name, p.index)
}
