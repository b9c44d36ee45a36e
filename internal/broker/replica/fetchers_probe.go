package replica

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// comparison is a leader's response for HasBatch.
type comparison struct {
	leaderAndEpoch
	offset ids.Offset
	header []byte // empty if the leader has no such batch, or its release does not return headers
}

// HasBatch implements Followers. Each response is reported only once.
func (f *Fetchers) HasBatch(local *metadata.LocalPartition, offset ids.Offset, header []byte) (has, responded bool) {
	key := PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}
	current := leaderAndEpoch{leader: local.Leader, epoch: local.LeaderEpoch}
	f.mu.Lock()
	last, ok := f.mu.compared[key]
	delete(f.mu.compared, key)
	f.mu.Unlock()
	if ok && last.leaderAndEpoch == current && last.offset == offset {
		return len(header) > 0 && bytes.Equal(last.header, header), true
	}
	req := epochRequest(f.cfg.Node, local)
	custody.OffsetField.Set(&req.Topics[0].Partitions[0].UnknownTags, offset)
	f.cfg.Requester.Ask(current.leader, req, func(resp kmsg.Response, in *peer.Memory, err error) {
		defer in.Release()
		epochResp, ok := resp.(*kmsg.OffsetForLeaderEpochResponse)
		if err != nil || !ok || !respondedAsLeader(epochResp) {
			return
		}
		result := comparison{leaderAndEpoch: current, offset: offset}
		if theirs, _ := custody.HeaderField.Get(&epochResp.Topics[0].Partitions[0].UnknownTags); theirs != nil {
			result.header = *theirs
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		f.mu.compared[key] = result
	})
	return false, false
}

// LeaderResponds implements Followers. Each response is reported only once.
func (f *Fetchers) LeaderResponds(local *metadata.LocalPartition) bool {
	key := PartitionKey{Topic: local.TopicID, Partition: local.TP.Partition}
	current := leaderAndEpoch{leader: local.Leader, epoch: local.LeaderEpoch}
	f.mu.Lock()
	last, ok := f.mu.responded[key]
	delete(f.mu.responded, key)
	f.mu.Unlock()
	if ok && last == current {
		return true
	}
	f.cfg.Requester.Ask(current.leader, epochRequest(f.cfg.Node, local), func(resp kmsg.Response, in *peer.Memory, err error) {
		defer in.Release()
		if result, ok := resp.(*kmsg.OffsetForLeaderEpochResponse); err == nil && ok && respondedAsLeader(result) {
			f.mu.Lock()
			f.mu.responded[key] = current
			f.mu.Unlock()
		}
	})
	return false
}

// epochRequest builds a request for the end offset of the current leader epoch. It succeeds only on
// the leader, and only in that epoch.
func epochRequest(node ids.NodeID, local *metadata.LocalPartition) *kmsg.OffsetForLeaderEpochRequest {
	p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	p.Partition = local.TP.Partition
	p.CurrentLeaderEpoch = int32(local.LeaderEpoch)
	p.LeaderEpoch = int32(local.LeaderEpoch)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version = 4
	req.ReplicaID = int32(node)
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
		Topic:      local.TP.Topic,
		Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p},
	}}
	return req
}

// respondedAsLeader reports whether the response to an epochRequest is a success.
func respondedAsLeader(result *kmsg.OffsetForLeaderEpochResponse) bool {
	return len(result.Topics) == 1 && len(result.Topics[0].Partitions) == 1 && result.Topics[0].Partitions[0].ErrorCode == 0
}

// leaderAndEpoch identifies one term of a partition's leader.
type leaderAndEpoch struct {
	leader ids.NodeID
	epoch  ids.LeaderEpoch
}
