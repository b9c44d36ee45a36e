package handler

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
)

// A broker that others may have succeeded serves what is committed, and does not say what else it remembers.
func TestBrokerThatMayBeSucceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, c, f := startGroups(t, func(*group.Request) (any, error) {
			return nil, errors.New("the coordinator was asked")
		})
		defer b.stop()
		defer c.close()
		b.create("t", 1)
		c.produce("t", values("x", "y"))
		b.handlers.HasValidLease = func() bool { return false }

		wantFetch(t, "what is committed", c.fetch(fetchRequest("t", 0, 0)), "t-0:0..2")
		beyond := c.fetch(fetchRequest("t", 3, 0))
		wantFetch(t, "beyond the end", beyond, "t-0=6")
		if leader := beyond.Topics[0].Partitions[0].CurrentLeader.LeaderID; leader != -1 {
			t.Errorf("who does not lead names broker %d", leader)
		}
		wantFetch(t, "before the start", c.fetch(fetchRequest("t", -1, 0)), "t-0=6")

		offsets := kmsg.NewPtrOffsetFetchRequest()
		offsets.Version, offsets.Groups = manyGroupsSince, []kmsg.OffsetFetchRequestGroup{{Group: "g"}}
		resp := ask[*kmsg.OffsetFetchResponse](c, offsets)
		wantCode(t, "a group's offsets", resp.Groups[0].ErrorCode, kerr.NotCoordinator)
		if resp.Groups[0].Group != "g" || len(f.asked) != 0 {
			t.Errorf("%+v, %d asked", resp, len(f.asked))
		}

		ends := kmsg.NewPtrListOffsetsRequest()
		ends.Version, ends.ReplicaID = 4, -1
		ends.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
		wantCode(t, "the end", ask[*kmsg.ListOffsetsResponse](c, ends).Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)

		epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
		epochs.Version, epochs.ReplicaID = 4, -1
		epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: 1}}}}
		wantCode(t, "the end of an epoch", ask[*kmsg.OffsetForLeaderEpochResponse](c, epochs).Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
	})
}

// TestRefusedOffsets: aiokafka takes an answer without partitions for one without offsets, and librdkafka asks again after one error and not after the other.
func TestRefusedOffsets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for software, want := range map[[2]string]*kerr.Error{
			{"other", "1"}: kerr.NotCoordinator, {"rdkafka", "1"}: kerr.KafkaStorageError, {"confluent-kafka-python", "1"}: kerr.KafkaStorageError,
			{"karafka", "v2-rdkafka-ruby-v0"}: kerr.KafkaStorageError,
		} {
			b, c, _ := startGroups(t, func(*group.Request) (any, error) { return nil, kerr.CoordinatorNotAvailable })
			ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: software[0], ClientSoftwareVersion: software[1]})
			for _, counts := range []bool{true, false} {
				b.handlers.HasValidLease = func() bool { return counts }
				for version := int16(1); version < manyGroupsSince; version++ {
					req := &kmsg.OffsetFetchRequest{Version: version, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{3}}}}
					resp := ask[*kmsg.OffsetFetchResponse](c, req)
					if version > 1 {
						wantCode(t, software[0], resp.ErrorCode, want)
					}
					if (len(resp.Topics) > 0) != (version <= partitionsRefusedMax) {
						t.Errorf("%s, version %d: %+v", software, version, resp.Topics)
					}
					if len(resp.Topics) > 0 {
						p := resp.Topics[0].Partitions[0]
						if wantCode(t, software[0], p.ErrorCode, want); p.Partition != 3 || p.Offset != -1 {
							t.Errorf("%s, version %d: %+v", software, version, p)
						}
					}
				}
			}
			c.close()
			b.stop()
		}
	})
}
