package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// DescribeTopicPartitions: v0 (KIP-966): topics in order of their names, page by page.
func init() {
	register(API{
		Key: kmsg.DescribeTopicPartitions, Min: 0, Max: 0, serve: describeTopicPartitions,
		Rights: "Describe on each topic; a list of all topics omits the others",
	})
}

// partitionsPerPage bounds an answer (max.request.partition.size.limit).
const partitionsPerPage = 2000

func describeTopicPartitions(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeTopicPartitionsRequest
	if !decode(x, &req) {
		return
	}
	resp := kmsg.NewPtrDescribeTopicPartitionsResponse()
	page := topicPage{resp: resp, listener: x.Conn.Listener(), left: max(1, min(partitionsPerPage, int(req.ResponsePartitionLimit)))}
	if req.Cursor != nil {
		if !validCursor(&req) {
			for i := range req.Topics {
				t := kmsg.NewDescribeTopicPartitionsResponseTopic()
				t.Topic, t.ErrorCode = &req.Topics[i].Topic, kerr.InvalidRequest.Code
				resp.Topics = append(resp.Topics, t)
			}
			reply(x, resp)
			return
		}
		page.from, page.fromPartition = req.Cursor.Topic, int(req.Cursor.Partition)
	}
	h.catchUp(x)
	img := h.Image()
	page.access = h.access(x)
	if len(req.Topics) == 0 {
		for t := range img.TopicsFrom(page.from) {
			if page.access.allows(acl.Describe, acl.Topic, t.Name) && !page.add(img, t) {
				break
			}
		}
	} else {
		page.addNamed(img, req.Topics)
	}
	reply(x, resp)
}

// validCursor tells whether the cursor stands at a partition that can be, of a topic that is asked for.
func validCursor(req *kmsg.DescribeTopicPartitionsRequest) bool {
	return req.Cursor.Partition >= 0 && (len(req.Topics) == 0 ||
		slices.ContainsFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == req.Cursor.Topic }))
}

// topicPage fills one answer up to its limit of partitions.
type topicPage struct {
	resp          *kmsg.DescribeTopicPartitionsResponse
	access        *access
	listener      string // that the client is connected to
	left          int    // partitions that still fit
	from          string // the cursor: topics before it, and its partitions before fromPartition, are on earlier pages
	fromPartition int
}

func (p *topicPage) addNamed(img *metadata.Image, asked []kmsg.DescribeTopicPartitionsRequestTopic) {
	names := make([]string, 0, len(asked))
	for i := range asked {
		if asked[i].Topic >= p.from {
			names = append(names, asked[i].Topic)
		}
	}
	slices.Sort(names)
	for _, name := range slices.DeleteFunc(slices.Compact(names), p.deny) {
		if t, ok := img.Topic(name); ok {
			if !p.add(img, t) {
				return
			}
			continue
		}
		out := kmsg.NewDescribeTopicPartitionsResponseTopic()
		out.Topic, out.AuthorizedOperations = &name, p.access.operations(true, acl.Topic, name)
		out.ErrorCode = kerr.UnknownTopicOrPartition.Code
		if !validTopicName(name) {
			out.ErrorCode = kerr.InvalidTopicException.Code
		}
		p.resp.Topics = append(p.resp.Topics, out)
	}
}

// deny reports whether the client may not describe a topic, and adds that to the page, full or not.
func (p *topicPage) deny(name string) bool {
	err := p.access.check(acl.Describe, acl.Topic, name)
	if err != nil {
		out := kmsg.NewDescribeTopicPartitionsResponseTopic()
		out.Topic, out.ErrorCode = &name, code(err)
		p.resp.Topics = append(p.resp.Topics, out)
	}
	return err != nil
}

// add appends t, or as much as fits; false where the page is full and the cursor set.
func (p *topicPage) add(img *metadata.Image, t *metadata.Topic) bool {
	start := 0
	if t.Name == p.from {
		start = min(p.fromPartition, len(t.Partitions))
	}
	if p.left == 0 {
		p.resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: t.Name, Partition: int32(start)}
		return false
	}
	end := min(len(t.Partitions), start+p.left)
	p.left -= end - start
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	out.Topic, out.TopicID, out.AuthorizedOperations = &t.Name, t.ID, p.access.operations(true, acl.Topic, t.Name)
	out.IsInternal = isInternal(t.Name)
	for i := start; i < end; i++ {
		out.Partitions = append(out.Partitions, p.describe(img, int32(i), t.Partitions[i]))
	}
	p.resp.Topics = append(p.resp.Topics, out)
	if end < len(t.Partitions) {
		p.resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: t.Name, Partition: int32(end)}
		return false
	}
	return true
}

// describe says nothing of why there is no leader, as in Kafka.
func (p *topicPage) describe(img *metadata.Image, index int32, of *metadata.Partition) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	leader, _ := reachableLeader(img, of, p.listener)
	return kmsg.DescribeTopicPartitionsResponseTopicPartition{
		Partition:              index,
		LeaderID:               int32(leader),
		LeaderEpoch:            int32(of.LeaderEpoch),
		Replicas:               nodes(of.Replicas),
		ISR:                    nodes(of.ISR),
		EligibleLeaderReplicas: nodes(of.ELR),
		LastKnownELR:           nodes(of.LastKnownELR),
		OfflineReplicas:        offline(img, of, p.listener),
	}
}
