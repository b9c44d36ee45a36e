package broker

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/wire"
	"github.com/moldau/moldau/test/harness/virtual"
	"github.com/moldau/moldau/test/harness/wait"
)

// Each node leads one partition, so the coordinator has to learn of rejected fetches from the others.
func TestMissedRecordsOutliveTheCoordinator(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startMonitored(t)
		cl := c.client(0, c.seeds(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
		adm := kadm.NewClient(cl)
		_, err := adm.CreateTopic(t.Context(), 3, 1, nil, "t")
		c.must(err)
		var before kadm.Offsets
		from := make(map[int32]kgo.Offset)
		for p := range int32(3) {
			for range 10 {
				c.must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: p}).FirstErr())
			}
			before.AddOffset("t", p, 6, -1)
			from[p] = kgo.NewOffset().At(2)
		}
		commitOffsets(t, cl, "skips", "t", 2, 2, 2)
		commitOffsets(t, cl, "stays", "t", 5, 6, 7)
		commitOffsets(t, cl, "has read", "t", 6, 6, 6)
		deleted, err := adm.DeleteRecords(t.Context(), before)
		c.must(err)
		c.must(deleted.Error())

		consumer := c.client(0, c.seeds(), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": from}))
		for read := 0; read < 3*4 && t.Context().Err() == nil; {
			read += consumer.PollFetches(t.Context()).NumRecords()
		}
		commitOffsets(t, cl, "skips", "t", 10, 10, 10)
		want := series{
			`moldau_group_missed_records{group="skips",reason="deleted",topic="t"}`:    12,
			`moldau_group_missed_records{group="stays",reason="deleted",topic="t"}`:    1,
			`moldau_group_missed_records{group="has read",reason="deleted",topic="t"}`: absent,
			`moldau_group_lag_records{group="stays",topic="t"}`:                        11,
		}
		awaitSum(t, want, c.nodes[:]...)
		commitOffsets(t, cl, "skips", "t", 10, 10, 10) // returns once the gaps are replicated
		coordinator := c.coordinator()
		c.stop(coordinator)
		c.start(coordinator)
		awaitSum(t, want, c.nodes[:]...)
	})
}

func TestCommitBeyondALostEndIsReportedAfterTheLogRegrows(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		c := startMonitored(t)
		c.createOn("t", []int32{1, 2}, "min.insync.replicas", "1")
		cl := c.client(2, c.seeds())
		c.write("t", 1, 10)
		c.inSync(2, "t", 2)
		commitOffsets(t, cl, "safe", "t", 10)
		c.stop(1)
		c.until(2, "t", "led by broker 1 alone", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 && len(p.ISR) == 1 })
		c.write("t", 1, 10)
		commitOffsets(t, cl, "ahead", "t", 20)
		c.stop(0)
		c.start(1)
		wait.NoError(t, func() error {
			results, err := kadm.NewClient(cl).ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
			if err != nil || errors.Is(results["t"][0].Err, kerr.ElectionNotNeeded) { // an earlier attempt has succeeded
				return err
			}
			return results["t"][0].Err
		})
		c.write("t", 1, 20)
		commitOffsets(t, cl, "ahead", "t", 30)
		commitOffsets(t, cl, "safe", "t", 30)
		awaitSum(t, series{
			`moldau_group_missed_records{group="ahead",reason="beyond_end",topic="t"}`: 10,
			`moldau_group_missed_records{group="safe",reason="beyond_end",topic="t"}`:  absent,
		}, c.nodes[1:]...)

		// A leader that has restarted has forgotten its takeover, but not the end of the epoch.
		c.stop(1)
		c.start(1)
		wait.NoError(t, func() error {
			asked := kmsg.NewListOffsetsRequestTopicPartition()
			asked.Timestamp = partition.TimestampLatest
			req := &kmsg.ListOffsetsRequest{Version: 7, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}}
			log, _ := wire.AttachedLogStart(&c.nodes[1].handlers.ListOffsetsForNode(req).Topics[0].Partitions[0].UnknownTags)
			if !slices.ContainsFunc(log.Epochs, func(e wire.EpochEnd) bool { return e.End == 10 }) {
				return fmt.Errorf("the leader reports the epochs %v", log.Epochs)
			}
			return nil
		})
	})
}
