package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Sample is the offsets and sizes of a cluster at one time. Two samples give its Traffic.
type Sample struct {
	Time    time.Time // when the offsets of the topics were read
	Brokers int
	Groups  []*Group

	groupTime  time.Time // when the groups' offsets were read
	partitions []TopicPartition
	ends       map[TopicPartition]int64 // of the partitions whose leader responded, as are sizes
	sizes      map[TopicPartition]int64
}

// TakeSample reads the named topics, or all but the internal ones, and the groups that consume them.
// The sample is nil only if nothing could be read; otherwise an error says what is missing from it.
func TakeSample(ctx context.Context, client *kgo.Client, names []string) (*Sample, error) {
	members, err := DescribeMembers(ctx, client)
	if err != nil {
		return nil, err
	}
	topics, err := FetchTopics(ctx, client, names)
	if err != nil {
		return nil, fmt.Errorf("reading metadata: %w", err)
	}
	for _, t := range topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil && len(names) > 0 {
			return nil, TopicError(TopicName(t), err, "")
		}
	}
	leaders := PartitionLeaders(slices.DeleteFunc(topics, func(t kmsg.MetadataResponseTopic) bool { return t.IsInternal && len(names) == 0 }))
	s := &Sample{Time: time.Now(), partitions: sortedPartitions(leaders)}
	for _, b := range members.Brokers {
		if !b.IsFenced {
			s.Brokers++
		}
	}
	var endErr, groupErr error
	var asking sync.WaitGroup
	asking.Go(func() { s.ends, endErr = listOffsets(ctx, client, s.partitions, latestOffset) })
	asking.Go(func() { s.readSizes(ctx, client, leaders) })
	asking.Go(func() { groupErr = s.readGroups(ctx, client, names) })
	asking.Wait()
	return s, errors.Join(endErr, groupErr)
}

func (s *Sample) readSizes(ctx context.Context, client *kgo.Client, leaders map[TopicPartition]int32) {
	s.sizes = make(map[TopicPartition]int64)
	for at, size := range PartitionSizes(ctx, client, leaders) {
		s.sizes[at] = size.Bytes
	}
}

// readGroups keeps only the offsets in topics, unless that is empty.
func (s *Sample) readGroups(ctx context.Context, client *kgo.Client, topics []string) error {
	groups, err := DescribeGroups(ctx, client)
	s.groupTime = time.Now()
	err = errors.Join(err, HideForbiddenTopics(ctx, client, groups), ReadLag(ctx, client, groups))
	for _, g := range groups {
		if len(topics) > 0 {
			g.Partitions = slices.DeleteFunc(g.Partitions, func(p PartitionLag) bool { return !slices.Contains(topics, p.Topic) })
			g.total()
		}
		if len(topics) == 0 || len(g.Partitions) > 0 {
			s.Groups = append(s.Groups, g)
		}
	}
	slices.SortStableFunc(s.Groups, func(a, b *Group) int { return cmp.Compare(orZero(b.Lag), orZero(a.Lag)) })
	return err
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

// Traffic is the rates between two samples, and the state at the second.
type Traffic struct {
	Topics []TopicTraffic `json:"topics"` // the busiest first
	Groups []GroupTraffic `json:"groups"` // the one with the most lag first
}

// TopicTraffic is what is written to a topic. A nil number is unknown for one of its partitions.
type TopicTraffic struct {
	Name             string   `json:"name"`
	Partitions       int      `json:"partitions"`
	RecordsPerSecond *float64 `json:"records_per_second"` // offsets, so transaction markers count
	// BytesPerSecond is the growth of the leaders' logs, so it is too low while segments are deleted.
	BytesPerSecond *float64 `json:"bytes_per_second"`
	Bytes          *int64   `json:"size_bytes"` // of one replica
}

// GroupTraffic is what a group commits. A nil number is unknown.
type GroupTraffic struct {
	Name             string   `json:"name"`
	State            string   `json:"state"`
	Members          int      `json:"members"`
	RecordsPerSecond *float64 `json:"records_per_second"`
	Lag              *int64   `json:"lag"`
	LagSeconds       *float64 `json:"lag_seconds"` // known only after ReadLagSeconds
}

// Since returns the traffic from an earlier sample until s.
func (s *Sample) Since(earlier *Sample) Traffic {
	t := Traffic{Topics: []TopicTraffic{}, Groups: []GroupTraffic{}}
	byTopic := make(map[string][]TopicPartition)
	for _, p := range s.partitions {
		byTopic[p.Topic] = append(byTopic[p.Topic], p)
	}
	elapsed := s.Time.Sub(earlier.Time)
	for name, partitions := range byTopic {
		t.Topics = append(t.Topics, TopicTraffic{name, len(partitions), rate(partitions, earlier.ends, s.ends, elapsed),
			rate(partitions, earlier.sizes, s.sizes, elapsed), sum(partitions, s.sizes)})
	}
	slices.SortFunc(t.Topics, func(a, b TopicTraffic) int {
		return cmp.Or(cmp.Compare(orZero(b.RecordsPerSecond), orZero(a.RecordsPerSecond)), cmp.Compare(orZero(b.Bytes), orZero(a.Bytes)), strings.Compare(a.Name, b.Name))
	})
	before := make(map[string]map[TopicPartition]int64)
	for _, g := range earlier.Groups {
		before[g.Name] = g.committed()
	}
	for _, g := range s.Groups {
		// A partition's first commit says nothing about how much was read.
		now := g.committed()
		maps.DeleteFunc(now, func(p TopicPartition, _ int64) bool { _, had := before[g.Name][p]; return !had })
		t.Groups = append(t.Groups, GroupTraffic{g.Name, g.State, len(g.Members),
			rate(sortedPartitions(now), before[g.Name], now, s.groupTime.Sub(earlier.groupTime)), g.Lag, g.LagSeconds})
	}
	return t
}

// committed returns the offsets that the group has.
func (g *GroupLag) committed() map[TopicPartition]int64 {
	offsets := make(map[TopicPartition]int64)
	for _, p := range g.Partitions {
		if p.Committed != nil {
			offsets[p.TopicPartition] = *p.Committed
		}
	}
	return offsets
}

// rate returns the growth per second of a counter of each partition, or nil if one is missing. A
// counter that falls, as after a deletion or a reset, adds nothing.
func rate(partitions []TopicPartition, before, after map[TopicPartition]int64, elapsed time.Duration) *float64 {
	if len(partitions) == 0 || elapsed <= 0 || sum(partitions, before) == nil || sum(partitions, after) == nil {
		return nil
	}
	var growth int64
	for _, p := range partitions {
		growth += max(0, after[p]-before[p])
	}
	return new(float64(growth) / elapsed.Seconds())
}

// sum returns nil if a partition has no value.
func sum(partitions []TopicPartition, values map[TopicPartition]int64) *int64 {
	var total int64
	for _, p := range partitions {
		v, ok := values[p]
		if !ok {
			return nil
		}
		total += v
	}
	return &total
}
