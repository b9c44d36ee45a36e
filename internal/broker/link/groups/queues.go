package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// blindSpots returns what a round cannot make follow: share groups, and groups that the link may not list.
func (f *Follower) blindSpots(ctx context.Context, p *pass, c census) (held []linkapi.Held) {
	if !f.seesAllGroups(ctx) {
		held = append(held, linkapi.Held{Name: "any group that the link's user may not describe",
			Cause: "the source lists only some groups to a user without the Describe right for its cluster; grant that there, or leave groups out of the link"})
	}
	for _, name := range f.ofKind(c.source, shareType, slices.Sorted(maps.Keys(c.source))) {
		if cause := p.queueTrouble(ctx, name); cause != "" {
			held = append(held, linkapi.Held{Name: name, Cause: cause})
		}
	}
	return held
}

// queueTrouble returns "" unless a share group of the source reads a partition in which it has no start offset here.
// It would begin at the end there.
func (p *pass) queueTrouble(ctx context.Context, name string) string {
	theirs, err := shareStarts(ctx, p.Source, name)
	if err != nil {
		return "the source does not say what this share group reads: " + err.Error()
	}
	maps.DeleteFunc(theirs, func(tp ids.TopicPartition, _ int64) bool { return p.bySource[tp.Topic] == nil })
	if len(theirs) == 0 {
		return ""
	}
	ours, _ := shareStarts(ctx, p.Target, name) // it may not exist
	for _, tp := range slices.SortedFunc(maps.Keys(theirs), ids.TopicPartition.Compare) {
		here := ids.TopicPartition{Topic: p.bySource[tp.Topic].Name, Partition: tp.Partition}
		if _, started := ours[here]; !started {
			return fmt.Sprintf("the progress and configs of a share group do not follow, so it would skip records here, such as those of %s from offset %d on; "+
				"set its start offsets with moldau queue reset and its configs with moldau queue config, or leave it out of the link", here, theirs[tp])
		}
	}
	return ""
}

// shareStarts returns a share group's start offsets in all partitions in which it has one.
func shareStarts(ctx context.Context, client *kgo.Client, name string) (map[ids.TopicPartition]int64, error) {
	req := kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	starts := make(map[ids.TopicPartition]int64)
	for _, g := range resp.Groups {
		if g.ErrorCode != kerr.GroupIDNotFound.Code {
			err = cmp.Or(err, kerr.ErrorForCode(g.ErrorCode))
		}
		for _, t := range g.Topics {
			for _, found := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(found.ErrorCode))
				if found.ErrorCode == 0 && found.StartOffset >= 0 {
					starts[ids.TopicPartition{Topic: t.Topic, Partition: found.Partition}] = found.StartOffset
				}
			}
		}
	}
	return starts, err
}
