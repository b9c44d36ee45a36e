package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// shareOffsets is the responses for some share groups, and the first error of a request.
type shareOffsets struct {
	groups map[string]*kmsg.DescribeShareGroupOffsetsResponseGroup
	err    error
}

// describeShareOffsets asks for all offsets of share groups, with Moldau's reports.
func describeShareOffsets(ctx context.Context, client *kgo.Client, names []string) shareOffsets {
	all := shareOffsets{groups: make(map[string]*kmsg.DescribeShareGroupOffsetsResponseGroup)}
	if len(names) == 0 {
		return all
	}
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, name := range names {
		g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name}
		wire.AskShareReports(&g.UnknownTags)
		req.Groups = append(req.Groups, g)
	}
	for _, shard := range client.RequestSharded(ctx, req) {
		all.err = cmp.Or(all.err, shard.Err)
		if resp, ok := shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse); ok && resp != nil {
			for i := range resp.Groups {
				all.groups[resp.Groups[i].GroupID] = &resp.Groups[i]
			}
		}
	}
	return all
}

// setShareOffsets sets the Partitions and the reports of a share group.
func (g *Group) setShareOffsets(all shareOffsets) error {
	described := all.groups[g.Name]
	if described == nil {
		return cmp.Or(all.err, error(kerr.CoordinatorNotAvailable))
	}
	err := kerr.ErrorForCode(described.ErrorCode)
	partitions, reports := []PartitionLag{}, make(map[TopicPartition]wire.ShareReport)
	for _, t := range described.Topics {
		for _, o := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(o.ErrorCode))
			p := PartitionLag{TopicPartition: TopicPartition{t.Topic, o.Partition}}
			if o.StartOffset >= 0 {
				p.Committed = new(o.StartOffset)
				if o.Lag >= 0 { // Kafka reports it since 4.2
					p.Lag = new(o.Lag)
				}
			}
			partitions = append(partitions, p)
			reports[p.TopicPartition] = wire.AttachedShareReport(&o.UnknownTags)
		}
	}
	if err != nil {
		return err
	}
	slices.SortFunc(partitions, func(a, b PartitionLag) int { return a.Compare(b.TopicPartition) })
	g.Partitions, g.reports = partitions, reports
	return nil
}
