package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// GroupLag is how far a group is behind. A nil number is unknown.
type GroupLag struct {
	Lag        *int64          `json:"lag" doc:"The sum over the partitions that have a committed offset before their end, or that were added since the group began. Null if the group has no committed offset, or if the end of such a partition is unknown."`
	LagSeconds *float64        `json:"lag_seconds" doc:"The highest of those partitions."`
	Partitions []PartitionLag  `json:"partitions" doc:"Those with a committed offset or a member, and those that were added since the group began, sorted."`
	Missed     []MissedOffsets `json:"missed_offsets" doc:"What a consumer group has missed in the last 3 days; empty for a queue."`
}

// PartitionLag is the position of a group in a partition. A nil number is unknown, or depends on a
// committed offset that the group does not have.
type PartitionLag struct {
	TopicPartition
	Committed *int64 `json:"committed_offset" doc:"In a queue, the first unfinished offset."`
	Start     *int64 `json:"start_offset"`
	End       *int64 `json:"end_offset" doc:"The high watermark."`
	// Lag is End minus Committed, or minus Start if the records before that were deleted. It counts
	// offsets, so it includes transaction markers and records that were compacted, and it can be negative.
	// In a share group, Committed is the first unfinished offset, and Lag leaves out the finished ones after it.
	Lag        *int64   `json:"lag" doc:"In offsets, so markers and compacted records count; it can be negative."`
	LagSeconds *float64 `json:"lag_seconds" doc:"The age of the first unread record, or 0 if there is none."`
	MemberID   string   `json:"member_id" doc:"Empty if no member has the partition."`
	ClientID   string   `json:"client_id"`
	Host       string   `json:"host"`

	added bool // since the group began to read a topic of this name; then all of it is lag until the first commit
}

// tracked reports whether the group has a position in the partition.
func (p *PartitionLag) tracked() bool { return p.Committed != nil || p.added }

// next returns the first offset that the group can still read. Start must be known.
func (p *PartitionLag) next() int64 { return max(orZero(p.Committed), *p.Start) }

// ReadLag fills in the offsets of groups and their lag in records. It fills in what it can even if
// it returns an error.
func ReadLag(ctx context.Context, client *kgo.Client, groups []*Group) error {
	// The ends are read after the commits, so that a busy group does not appear to be ahead.
	commitErr := readCommitted(ctx, client, groups)
	wanted := make(map[TopicPartition]bool)
	for _, g := range groups {
		for _, p := range g.Partitions {
			wanted[p.TopicPartition] = true
		}
	}
	partitions, err := existingPartitions(ctx, client, sortedPartitions(wanted))
	if err != nil {
		return err
	}
	ranges, rangeErr := ListRanges(ctx, client, partitions)
	for _, g := range groups {
		// A member can still be assigned a topic that has been deleted.
		g.Partitions = slices.DeleteFunc(g.Partitions, func(p PartitionLag) bool {
			_, exists := slices.BinarySearchFunc(partitions, p.TopicPartition, TopicPartition.Compare)
			return !exists
		})
		for i := range g.Partitions {
			if r, ok := ranges[g.Partitions[i].TopicPartition]; ok {
				g.Partitions[i].setRange(r)
			}
		}
		g.total()
		g.findMissed()
	}
	return errors.Join(commitErr, rangeErr)
}

func (p *PartitionLag) setRange(r Range) {
	p.Start, p.End = &r.Start, &r.End
	if !p.tracked() {
		return
	}
	if p.Lag == nil { // a share group's is the broker's
		p.Lag = new(r.End - p.next())
	}
	if p.next() >= r.End {
		p.LagSeconds = new(0.0)
	}
}

// total sets Lag and LagSeconds from the partitions.
func (g *GroupLag) total() {
	g.Lag, g.LagSeconds = nil, nil
	var records int64
	var seconds float64
	committed, timed := false, true
	for _, p := range g.Partitions {
		if !p.tracked() {
			continue
		}
		if p.Lag == nil {
			return
		}
		committed, records = true, records+max(0, *p.Lag)
		if timed = timed && p.LagSeconds != nil; timed {
			seconds = max(seconds, *p.LagSeconds)
		}
	}
	if committed {
		g.Lag = &records
	}
	if committed && timed {
		g.LagSeconds = &seconds
	}
}

// readCommitted sets the Partitions of groups, with their members and committed offsets.
func readCommitted(ctx context.Context, client *kgo.Client, groups []*Group) error {
	var failed groupFailures
	for batch := range slices.Chunk(groups, groupBatch) {
		var names, queues []string
		for _, g := range batch {
			if g.IsQueue() {
				queues = append(queues, g.Name)
			} else {
				names = append(names, g.Name)
			}
		}
		fetched := kadm.NewClient(client).FetchManyOffsets(ctx, names...)
		shared := describeShareOffsets(ctx, client, queues)
		for _, g := range batch {
			g.Partitions, g.Missed = []PartitionLag{}, []MissedOffsets{}
			if g.IsQueue() {
				failed.add(g.Name, g.setShareOffsets(shared))
			} else if f := fetched[g.Name]; !failed.add(g.Name, errors.Join(f.Err, f.Fetched.Error())) {
				g.setCommitted(f.Fetched)
			}
		}
	}
	return failed.err("read the offsets of")
}

func (g *Group) setCommitted(offsets kadm.OffsetResponses) {
	all := make(map[TopicPartition]PartitionLag)
	for _, m := range g.Members {
		for _, at := range m.Assigned {
			all[at] = PartitionLag{TopicPartition: at, MemberID: m.ID, ClientID: m.ClientID, Host: m.Host}
		}
	}
	for _, tp := range g.unstarted {
		at := TopicPartition{tp.Topic, tp.Partition}
		p := all[at]
		p.TopicPartition, p.added = at, true
		all[at] = p
	}
	offsets.Each(func(o kadm.OffsetResponse) {
		if at := (TopicPartition{o.Topic, o.Partition}); o.At >= 0 {
			p := all[at]
			p.TopicPartition, p.Committed = at, &o.At
			all[at] = p
		}
	})
	for _, at := range sortedPartitions(all) {
		g.Partitions = append(g.Partitions, all[at])
	}
}

// existingPartitions removes from sorted partitions those that do not exist.
func existingPartitions(ctx context.Context, client *kgo.Client, partitions []TopicPartition) ([]TopicPartition, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	topics, err := FetchTopics(ctx, client, topicsOf(partitions))
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	described := make(map[string]int) // the number of partitions, unless the topic has another error
	for _, t := range topics {
		if t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			described[TopicName(t)] = len(t.Partitions)
		}
	}
	return slices.DeleteFunc(partitions, func(p TopicPartition) bool {
		count, known := described[p.Topic]
		return known && int(p.Partition) >= count
	}), nil
}

// topicsOf returns the topics of sorted partitions.
func topicsOf(partitions []TopicPartition) []string {
	var topics []string
	for _, p := range partitions {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}

// Topics returns the topics of the partitions, sorted. The result is not nil.
func (g *GroupLag) Topics() []string {
	topics := []string{}
	for _, p := range g.Partitions {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}
