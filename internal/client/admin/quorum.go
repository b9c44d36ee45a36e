package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Quorum is the state of the controller quorum, as its leader reports it.
type Quorum struct {
	Leader        int32        `json:"leader" doc:"-1 for none."`
	Epoch         int32        `json:"epoch"`
	HighWatermark int64        `json:"high_watermark"`
	Voters        []QuorumNode `json:"voters"`
	Observers     []QuorumNode `json:"observers"`
}

// QuorumNode is a voter or an observer.
type QuorumNode struct {
	ID          int32  `json:"id"`
	DirectoryID string `json:"directory_id" doc:"Empty if the broker gives none, as the address is."`
	Address     string `json:"address" doc:"Of the controller listener."`
	LogEnd      int64  `json:"log_end_offset"`
	HeardMs     int64  `json:"heard_ms" doc:"By the leader's clock; -1 for never."`
	CaughtUpMs  int64  `json:"caught_up_ms" doc:"By the leader's clock; -1 for never."`
}

// Newest is when the leader has last heard of anybody, itself included: now, by its own clock.
func (q *Quorum) Newest() int64 {
	at := int64(-1)
	for _, n := range slices.Concat(q.Voters, q.Observers) {
		at = max(at, n.HeardMs)
	}
	return at
}

// voterSilence is how long the leader may not have heard of a voter that is there: Apache Kafka's asks every 500 ms, Moldau's
// answers more often.
const voterSilence = 5 * time.Second

// silent lists the voters that the leader does not hear of, none where it tells no times.
func (q *Quorum) silent() []int32 {
	list := []int32{}
	newest := q.Newest()
	for _, n := range q.Voters {
		if newest >= 0 && n.ID != q.Leader && newest-n.HeardMs > voterSilence.Milliseconds() { // never is long ago
			list = append(list, n.ID)
		}
	}
	return list
}

// keepsUpWithin is how recently a controller must have had the whole log for others to rely on it.
const keepsUpWithin = 1500 * time.Millisecond

func (q *Quorum) keepsUp(n QuorumNode) bool {
	return q.Newest()-n.CaughtUpMs <= keepsUpWithin.Milliseconds()
}

// DescribeQuorum asks all brokers at once, in half of the time that is left: one may not know who leads, or not be let through
// to it, or stand still. It asks over connections of its own, as an answer that does not come holds up those behind it.
func DescribeQuorum(ctx context.Context, client *kgo.Client, members *kmsg.DescribeClusterResponse) (*Quorum, error) {
	own, err := kgo.NewClient(client.Opts()...)
	if err != nil {
		return nil, err
	}
	defer own.Close()
	ctx, cancel := HalfTime(ctx)
	defer cancel()
	if err := own.Ping(ctx); err != nil {
		return nil, err
	}
	asked := make(map[string]kmsg.Requestor)
	for _, b := range members.Brokers {
		if !b.IsFenced { // one that is cannot know better
			asked[fmt.Sprintf("broker %d", b.NodeID)] = own.Broker(int(b.NodeID))
		}
	}
	if len(asked) == 0 {
		return nil, errors.New("every broker is fenced")
	}
	asked["bootstrap broker"] = own.SeedBrokers()[0] // reachable even if the advertised addresses are not
	q, err := First(ctx, slices.Collect(maps.Keys(asked)), func(ctx context.Context, name string) (*Quorum, error) {
		q, err := DescribeQuorumAt(ctx, asked[name])
		if errors.Is(err, context.DeadlineExceeded) {
			err = errors.New("timed out")
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return q, nil
	})
	if err != nil {
		err = Explain(err, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return q, err
}

func DescribeQuorumAt(ctx context.Context, broker kmsg.Requestor) (*Quorum, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic, partition := kmsg.NewDescribeQuorumRequestTopic(), kmsg.NewDescribeQuorumRequestTopicPartition()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	if err := ResponseError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("the response does not describe the metadata partition")
	}
	p := &resp.Topics[0].Partitions[0]
	if err := ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
		return nil, err
	}
	addresses := make(map[int32]string)
	for _, n := range resp.Nodes {
		if len(n.Listeners) > 0 {
			addresses[n.NodeID] = net.JoinHostPort(n.Listeners[0].Host, strconv.Itoa(int(n.Listeners[0].Port)))
		}
	}
	return &Quorum{p.LeaderID, p.LeaderEpoch, p.HighWatermark, quorumNodes(p.CurrentVoters, addresses), quorumNodes(p.Observers, addresses)}, nil
}

func quorumNodes(states []kmsg.DescribeQuorumResponseTopicPartitionReplicaState, addresses map[int32]string) []QuorumNode {
	nodes := []QuorumNode{}
	for _, s := range states {
		nodes = append(nodes, QuorumNode{s.ReplicaID, UUIDText(s.ReplicaDirectoryID), addresses[s.ReplicaID], s.LogEndOffset, s.LastFetchTimestamp, s.LastCaughtUpTimestamp})
	}
	slices.SortFunc(nodes, func(a, b QuorumNode) int { return int(a.ID) - int(b.ID) })
	return nodes
}
