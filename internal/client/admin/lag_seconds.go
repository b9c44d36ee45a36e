package admin

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/client/kclient"
)

// The limits of the fetches that look for unread records. A broker returns a batch that is over the
// limit only for the first partition of a response, so the limit grows for the others.
const (
	probeBytesFirst   = 16 << 10
	probeBytesMax     = 4 << 20
	probeResponseSize = 32 << 20
)

const (
	throttledCause  = "the lag in seconds is unknown for some partitions, because this client has used up its fetch quota"
	throttledAdvice = "try again with a longer --timeout, or raise the limit with moldau quota set"
)

var errThrottled = explainf(kerr.ThrottlingQuotaExceeded, "%s; %s", throttledCause, throttledAdvice)

// A probe looks for the first record of a partition from an offset on.
type probe struct {
	TopicPartition
	next, end int64
	bytes     int32 // the limit of the next fetch

	done  bool
	found *time.Time // the record's timestamp; nil if there is no record before end
	err   error
}

// ReadLagSeconds fills in the lag in seconds of groups that have been through ReadLag: the time
// from the timestamp of the first unread record until now. It fetches one batch or a few for every
// partition that has lag. It fills in what it can even if it returns an error. That wraps
// kerr.ThrottlingQuotaExceeded if only a quota was in the way.
func ReadLagSeconds(ctx context.Context, client *kgo.Client, groups []*Group, now time.Time) error {
	probes, readers := planProbes(groups)
	if len(probes) == 0 {
		return nil
	}
	if err := runProbes(ctx, client, probes); err != nil {
		return err
	}
	var failed []TopicPartition
	var cause, throttled error
	for _, p := range probes {
		var seconds float64
		switch {
		case errors.Is(p.err, errThrottled):
			throttled = p.err
			continue
		case p.err != nil:
			failed, cause = append(failed, p.TopicPartition), cmp.Or(cause, p.err)
			continue
		case p.found != nil && p.found.UnixMilli() < 0: // the record has no timestamp
			continue
		case p.found != nil:
			seconds = float64(max(0, now.UnixMilli()-p.found.UnixMilli())) / 1000
		}
		for _, reader := range readers[p] {
			reader.LagSeconds = &seconds
		}
	}
	for _, g := range groups {
		g.total()
	}
	if cause != nil {
		return explainf(cause, "cannot read the first unread record of %s (%s), so the lag in seconds is unknown; try again, or with a longer --timeout",
			prose.FirstNames(slices.Compact(failed)), ErrorName(cause))
	}
	return throttled
}

// planProbes returns one probe for each offset that a group has yet to read, sorted by partition.
func planProbes(groups []*Group) (probes []*probe, readers map[*probe][]*PartitionLag) {
	type place struct {
		TopicPartition
		offset int64
	}
	byPlace := make(map[place]*probe)
	readers = make(map[*probe][]*PartitionLag)
	for _, g := range groups {
		for i := range g.Partitions {
			p := &g.Partitions[i]
			if p.Lag == nil || p.LagSeconds != nil {
				continue
			}
			at := place{p.TopicPartition, p.next()}
			if byPlace[at] == nil {
				byPlace[at] = &probe{TopicPartition: p.TopicPartition, next: at.offset, end: *p.End, bytes: probeBytesFirst}
				probes = append(probes, byPlace[at])
			}
			readers[byPlace[at]] = append(readers[byPlace[at]], p)
		}
	}
	slices.SortFunc(probes, func(a, b *probe) int { return a.Compare(b.TopicPartition) })
	return probes, readers
}

// runProbes finishes sorted probes, with one goroutine for each leader.
func runProbes(ctx context.Context, client *kgo.Client, probes []*probe) error {
	var partitions []TopicPartition
	for _, p := range probes {
		partitions = append(partitions, p.TopicPartition)
	}
	topics, err := FetchTopics(ctx, client, topicsOf(partitions))
	if err != nil {
		return fmt.Errorf("reading metadata: %w", err)
	}
	topicIDs := make(map[string][16]byte)
	for _, t := range topics {
		topicIDs[TopicName(t)] = t.TopicID
	}
	leaders, led := PartitionLeaders(topics), make(map[int32][]*probe)
	for _, p := range probes {
		if leader, ok := leaders[p.TopicPartition]; ok && leader >= 0 {
			led[leader] = append(led[leader], p)
		} else {
			p.err = kerr.LeaderNotAvailable
		}
	}
	var fetching sync.WaitGroup
	for leader, pending := range led {
		fetching.Go(func() {
			for len(pending) > 0 {
				if err := fetchProbes(ctx, client.Broker(int(leader)), topicIDs, pending); err != nil {
					for _, p := range pending {
						p.done, p.err = true, err
					}
				}
				pending = slices.DeleteFunc(pending, func(p *probe) bool { return p.done })
			}
		})
	}
	fetching.Wait()
	return nil
}

// fetchProbes advances the first of the sorted probes of each partition: a fetch can name a
// partition only once.
func fetchProbes(ctx context.Context, leader kmsg.Requestor, topicIDs map[string][16]byte, probes []*probe) error {
	req := kmsg.NewPtrFetchRequest()
	memory := budget.Memory.Hold(ctx)
	defer memory.Release()
	req.MaxBytes = int32(min(probeResponseSize, memory.Max()/8))
	var askedBytes int64
	asked, names := make(map[TopicPartition]*probe), make(map[[16]byte]string)
	for i, p := range probes {
		if asked[p.TopicPartition] != nil {
			continue
		}
		if i == 0 || p.Topic != probes[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: topicIDs[p.Topic]})
		}
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes = p.Partition, p.next, p.bytes
		askedBytes += int64(p.bytes)
		last := &req.Topics[len(req.Topics)-1]
		last.Partitions = append(last.Partitions, partition)
		asked[p.TopicPartition], names[topicIDs[p.Topic]] = p, p.Topic
	}
	if err := memory.Grow(ctx, min(askedBytes, int64(req.MaxBytes))); err != nil {
		return err
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return err
	}
	if len(resp.Topics) == 0 && resp.ThrottleMillis > 0 {
		memory.Release()
		return awaitQuota(ctx, time.Duration(resp.ThrottleMillis)*time.Millisecond)
	}
	advanced := false
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			if p := asked[TopicPartition{cmp.Or(t.Topic, names[t.TopicID]), t.Partitions[i].Partition}]; p != nil {
				advanced = p.advance(ctx, &t.Partitions[i]) || advanced
			}
		}
	}
	if !advanced {
		return cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the broker returned no records"))
	}
	return nil
}

// awaitQuota waits out a throttle, unless that would take most of the time that the caller has left.
func awaitQuota(ctx context.Context, throttle time.Duration) error {
	if deadline, ok := ctx.Deadline(); ok && throttle > time.Until(deadline)/2 {
		return errThrottled
	}
	kclient.Sleep(ctx, throttle)
	return ctx.Err()
}

// advance takes what a fetch returned, and reports whether that brought the probe closer to its end.
func (p *probe) advance(ctx context.Context, response *kmsg.FetchResponseTopicPartition) bool {
	fetched := kclient.Split(response, false, false)
	if kclient.IsRemotePending(fetched.Err) {
		return true // the download has advanced while the broker held the fetch
	}
	p.err = fetched.Err
	if p.err == nil {
		p.found, p.err = firstTimestamp(ctx, fetched, p.next)
	} else if at, ok := oldTimestamp(response.RecordBatches); ok {
		p.found, p.err = &at, nil
	}
	moved := fetched.Reach > p.next
	p.next, p.bytes = max(p.next, fetched.Reach), min(16*p.bytes, probeBytesMax)
	p.done = p.found != nil || p.err != nil || p.next >= p.end
	return p.done || moved
}

// firstTimestamp returns that of the first record from an offset on, or nil if there is none.
func firstTimestamp(ctx context.Context, fetched *kclient.Fetched, from int64) (*time.Time, error) {
	for batch := range fetched.Visible() {
		for r, err := range kclient.Records(ctx, batch, math.MaxInt32) {
			if err != nil {
				return nil, err
			}
			if int64(r.Offset) >= from {
				return new(time.UnixMilli(r.Timestamp)), nil
			}
		}
	}
	return nil, nil
}

// oldTimestamp returns the timestamp of a message in a format older than Kafka 0.11. That of a
// compressed set of messages is their latest, and format 0 has none.
func oldTimestamp(messages []byte) (time.Time, bool) {
	const magicAt, timestampAt = 16, 18
	switch {
	case len(messages) < timestampAt+8 || messages[magicAt] > 1:
		return time.Time{}, false
	case messages[magicAt] == 0:
		return time.UnixMilli(-1), true
	}
	return time.UnixMilli(int64(binary.BigEndian.Uint64(messages[timestampAt:]))), true
}
