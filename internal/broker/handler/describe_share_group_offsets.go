package handler

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// DescribeShareGroupOffsets: v0-v1 (KIP-932)
//
//	v1 lag (KIP-1226): the offsets from the start offset to the high watermark that are not finished
func init() {
	register(API{
		Key: kmsg.DescribeShareGroupOffsets, Min: 0, Max: 1, serve: describeShareGroupOffsets, waits: true, Remark: manyGroups,
		Rights: "Describe on each group and on each topic; without named topics, the others are left out",
	})
}

// shareOffsetsTimeout bounds asking the share coordinators and the leaders, for a whole request.
const shareOffsetsTimeout = 10 * time.Second

type shareOffsetsTopic = kmsg.DescribeShareGroupOffsetsResponseGroupTopic

func describeShareGroupOffsets(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeShareGroupOffsetsRequest
	if !decode(x, &req) {
		return
	}
	a, resp := h.access(x), kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	ctx, cancel := context.WithTimeout(x.Context(), shareOffsetsTimeout)
	defer cancel()
	var messages errorMessageBudget
	for _, g := range firstGroups(req.Groups) {
		out := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: g.GroupID}
		var keys group.ShareKeys
		err := cmp.Or(h.checkShares(), a.check(acl.Describe, acl.Group, g.GroupID))
		if err == nil {
			keys, err = h.sharePartitions(ctx, g.GroupID)
		}
		if out.ErrorCode, out.ErrorMessage = messages.outcome(err); err == nil {
			reports := wire.ShareReportsAsked(&g.UnknownTags)
			if !reports { // Kafka knows only the partitions that have state
				keys.Unstarted = nil
			}
			out.Topics = h.shareOffsetsTopics(a, g.Topics, keys)
			h.fillShareOffsets(ctx, &out, keys, reports)
		}
		resp.Groups = append(resp.Groups, out)
	}
	reply(x, resp)
}

// QueueLag returns the lag of a share group that this broker coordinates, if that of all its
// partitions is known.
func (h *Handlers) QueueLag(ctx context.Context, name string) (records int64, topics []string, known bool) {
	if ctx.Err() != nil {
		return 0, nil, false
	}
	keys, err := h.sharePartitions(ctx, name)
	if err != nil {
		return 0, nil, false
	}
	g := kmsg.DescribeShareGroupOffsetsResponseGroup{GroupID: name, Topics: h.shareOffsetsTopics(nil, nil, keys)}
	h.fillShareOffsets(ctx, &g, keys, true)
	for _, t := range g.Topics {
		topics = append(topics, t.Topic)
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return 0, nil, false
			}
			records += max(0, p.Lag)
		}
	}
	return records, topics, true
}

// sharePartitions returns the partitions of a group that this broker coordinates.
func (h *Handlers) sharePartitions(ctx context.Context, name string) (group.ShareKeys, error) {
	var keys group.ShareKeys
	done := make(chan error, 1)
	h.Groups.Request(h.coordinatorPartition(&groupCoordinator, name), &group.SharePartitions{Group: name}, false, func(response any, err error) {
		keys, _ = response.(group.ShareKeys)
		done <- err
	})
	select {
	case err := <-done:
		return keys, err
	case <-ctx.Done():
		return group.ShareKeys{}, fmt.Errorf("the group coordinator did not respond in time: %w", kerr.CoordinatorNotAvailable)
	}
}

// shareOffsetsTopics returns the topics of a response without offsets: those that were asked for, or
// for nil all of the group.
func (h *Handlers) shareOffsetsTopics(a *access, asked []kmsg.DescribeShareGroupOffsetsRequestGroupTopic, all group.ShareKeys) (topics []shareOffsetsTopic) {
	img := h.Image()
	if asked == nil {
		keys := slices.Concat(all.Initialized, all.Unstarted)
		slices.SortFunc(keys, func(a, b share.Key) int {
			return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
		})
		for i, key := range keys {
			t, ok := img.TopicByID(key.Topic)
			if !ok || !a.allows(acl.Describe, acl.Topic, t.Name) {
				continue
			}
			if i == 0 || keys[i-1].Topic != key.Topic {
				asked = append(asked, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name})
			}
			last := &asked[len(asked)-1]
			last.Partitions = append(last.Partitions, key.Partition)
		}
	}
	for _, t := range asked {
		out, err := shareOffsetsTopic{Topic: t.Topic}, a.check(acl.Describe, acl.Topic, t.Topic)
		if known, ok := img.Topic(t.Topic); ok && err == nil {
			out.TopicID = known.ID
		}
		for _, p := range slices.DeleteFunc(t.Partitions, again[int32]()) {
			out.Partitions = append(out.Partitions, kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{Partition: p, StartOffset: -1, Lag: -1, ErrorCode: code(err)})
		}
		topics = append(topics, out)
	}
	return topics
}

// fillShareOffsets adds the offsets of those partitions of a response that are among keys. With
// reports it adds those too, and the offsets that Kafka does not have yet.
func (h *Handlers) fillShareOffsets(ctx context.Context, g *kmsg.DescribeShareGroupOffsetsResponseGroup, keys group.ShareKeys, reports bool) {
	unasked, unstarted := keySet(keys.Initialized), keySet(keys.Unstarted)
	maps.Copy(unasked, unstarted)
	var requests []share.Request
	var partitions []ids.TopicPartition
	var entries []*kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	for _, t := range g.Topics {
		for i, p := range t.Partitions {
			if key := (share.Key{Group: g.GroupID, Topic: t.TopicID, Partition: p.Partition}); unasked[key] {
				delete(unasked, key)
				requests, entries = append(requests, share.Request{Op: share.Summarize, Key: key}), append(entries, &t.Partitions[i])
				partitions = append(partitions, ids.TopicPartition{Topic: t.Topic, Partition: p.Partition})
			}
		}
	}
	results := h.ShareStates.DoAll(ctx, requests)
	ends := h.highWatermarks(ctx, partitions) // after the states, so that no lag is negative
	// The commands of 0.2.0 do not ask for reports, and need every offset.
	asKafka := !reports && h.Image().Features()[metadata.VersionFeature] >= metadata.SafetyVersion
	for i, r := range results {
		if unstarted[requests[i].Key] {
			r = share.Result{State: share.State{Start: 0}}
		}
		if reports {
			r.State.Report.Attach(&entries[i].UnknownTags)
		}
		if r.Err == nil && r.State.Start != ids.NoOffset && !(asKafka && r.State.Report.Untouched) {
			entries[i].StartOffset, entries[i].LeaderEpoch, r.Err = int64(r.State.Start), int32(r.State.LeaderEpoch), ends[partitions[i]].err
			if r.Err == nil {
				entries[i].Lag = max(0, int64(ends[partitions[i]].offset-r.State.Start)-int64(r.State.Finished))
			}
		}
		entries[i].ErrorCode = code(r.Err)
	}
}

func keySet(keys []share.Key) map[share.Key]bool {
	set := make(map[share.Key]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}
