package admin

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/log"
)

// threeBrokers is a cluster that is well: brokers 1 to 3, each a voter, 2 the controller, and the topic t of two
// partitions of three replicas.
func threeBrokers() *Cluster {
	v := &Cluster{ID: "c", Quorum: &Quorum{Leader: 2, Epoch: 5, HighWatermark: 40}}
	for id := int32(1); id <= 3; id++ {
		v.Members = append(v.Members, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: "127.0.0.1", Port: 9091 + id})
		v.Quorum.Voters = append(v.Quorum.Voters, QuorumNode{ID: id, LogEnd: 41 - int64(id), HeardMs: 100_000 - int64(id), CaughtUpMs: 99_000})
	}
	topic := kmsg.MetadataResponseTopic{Topic: kmsg.StringPtr("t")}
	for partition := range int32(2) {
		topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{
			Partition: partition, Leader: partition + 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}})
	}
	v.Topics = []kmsg.MetadataResponseTopic{topic}
	return v
}

// TestHealth: each thing that can be wrong is said, with what to do, and what is well is not.
func TestHealth(t *testing.T) {
	const logs = "start it, or check its log for why it cannot join the cluster"
	const unclean = "; if the replicas that were in sync are lost for good, moldau partition leader --unclean --all shows what the others have"
	offsets := kmsg.MetadataResponseTopic{Topic: kmsg.StringPtr("__consumer_offsets"),
		Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}}
	for _, c := range []struct {
		rule   string
		change func(v *Cluster)
		minISR int
		want   []Problem
	}{
		{"all is well", func(*Cluster) {}, 2, nil},
		{"a fenced broker, in sync nowhere", func(v *Cluster) {
			v.Members[2].IsFenced = true
			for i := range v.Topics[0].Partitions {
				v.Topics[0].Partitions[i].ISR = []int32{1, 2}
			}
		}, 2, []Problem{{"broker 3 is missing", logs}, {"2 partitions have replicas that are not in sync: t-0, t-1", "start broker 3, which has replicas of these partitions"}}},
		{"a broker that is not registered", func(v *Cluster) {
			v.Members = v.Members[:2]
			v.Topics[0].Partitions[1].ISR = []int32{2}
		}, 2, []Problem{{"brokers that are assigned replicas but are not registered: 3",
			"start them; if one is gone for good, run moldau cluster drain ID, or replace it by a node with the same node.id and empty log.dirs"}, {"1 partition has fewer in-sync replicas than min.insync.replicas (acks=all is rejected): t-1", "start broker 3, which has replicas of these partitions"}}},
		{"no leader", func(v *Cluster) {
			v.Members[0].IsFenced, v.Members[2].IsFenced = true, true
			p := &v.Topics[0].Partitions[0]
			p.Leader, p.ISR, p.Replicas = -1, []int32{3}, []int32{3}
			v.Topics[0].Partitions[1].Replicas, v.Topics[0].Partitions[1].ISR = []int32{2}, []int32{2}
		}, 1, []Problem{{"2 brokers are missing: 1,3", "start them, or check their logs for why they cannot join the cluster"}, {"1 partition has no leader: t-0", "start broker 3, which has replicas of these partitions" + unclean}}},
		{"no leader although all are there", func(v *Cluster) { v.Topics[0].Partitions[0].Leader = -1 }, 2,
			[]Problem{{"1 partition has no leader: t-0", "check the controller's log for why no leader is elected" + unclean}}},
		{"a replica that is behind", func(v *Cluster) { v.Topics[0].Partitions[0].ISR = []int32{1, 3} }, 2,
			[]Problem{{"1 partition has replicas that are not in sync: t-0", catchingUp}}},
		{"a replica that a move is adding, and one that is behind", func(v *Cluster) {
			v.Topics[0].Partitions[0].ISR, v.Topics[0].Partitions[1].ISR = []int32{1, 2}, []int32{2}
			v.adding = Additions{{Topic: "t", Partition: 0}: {3}, {Topic: "t", Partition: 1}: {3}}
		}, 1, []Problem{{"1 partition has replicas that are not in sync: t-1", catchingUp}}},
		{"a config that asks for too much", func(*Cluster) {}, 4,
			[]Problem{{"2 partitions have fewer replicas than min.insync.replicas (acks=all is rejected while any replica is out of sync): t-0, t-1", "lower min.insync.replicas of these topics, or add replicas with moldau topic alter TOPIC -r N"}}},
		{"offsets of groups on one broker", func(v *Cluster) { v.Topics = append(v.Topics, offsets) }, 2, []Problem{{"__consumer_offsets has one replica: consumer groups stall while a broker is down, and lose their offsets with its disk",
			"run moldau topic alter __consumer_offsets -r 3"}}},
		{"a lone broker with the offsets of groups", func(v *Cluster) {
			v.Members, v.Quorum.Voters, v.Quorum.Leader = v.Members[:1], v.Quorum.Voters[:1], 1
			v.Topics = []kmsg.MetadataResponseTopic{offsets}
		}, 1, nil},
		{"nobody who knows a controller", func(v *Cluster) { v.Quorum, v.QuorumErr = nil, errors.New("broker 1: b") }, 2,
			[]Problem{{"no active controller: topics cannot be changed, leaders cannot fail over, and metadata may be stale (broker 1: b)", restoreQuorum}}},
		{"a quorum without a leader", func(v *Cluster) { v.Quorum.Leader = -1 }, 2,
			[]Problem{{"no active controller: topics cannot be changed, leaders cannot fail over, and metadata may be stale", restoreQuorum}}},
		{"a voter that was never heard of", func(v *Cluster) { v.Quorum.Voters[0].HeardMs = -1 }, 2,
			[]Problem{{"controller 1 is unreachable (2 of 3 voters are up); one more failure loses the quorum", logs}}},
		{"one of five voters, silent for long", func(v *Cluster) {
			v.Quorum.Voters = append(v.Quorum.Voters, QuorumNode{ID: 4, HeardMs: 94_999}, QuorumNode{ID: 5, HeardMs: 94_998})
		}, 2, []Problem{{"controller 5 is unreachable (4 of 5 voters are up)", logs}}},
		{"directories with room, and one that a broker says nothing of", func(v *Cluster) {
			v.dirs = []brokerDirs{{broker: v.Members[0], dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a", UsableBytes: 48 << 20}, {Dir: "/b", UsableBytes: -1}}}}
		}, 2, nil},
		{"a full directory and one that has failed", func(v *Cluster) {
			v.dirs = []brokerDirs{{broker: v.Members[1], dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a", UsableBytes: 48<<20 - 1}, {Dir: "/b", ErrorCode: kerr.KafkaStorageError.Code}}}}
		}, 2, []Problem{
			{"the data directory /a of broker 2 has 47 MiB left: writes are rejected when a disk is full", "delete topics, shorten their retention, or make the disk larger"},
			{"the data directory /b of broker 2 has failed (KAFKA_STORAGE_ERROR)", "check the broker's log for the cause, repair the disk, and restart the broker"}}},
		{"a broker that this machine does not reach", func(v *Cluster) { v.dirs = []brokerDirs{{broker: v.Members[2], err: errors.New("no route")}} }, 2,
			[]Problem{{"broker 3 is up but did not respond (no route)", "check that this machine can reach 127.0.0.1:9094, its advertised address"}}},
		{"a broker that tells no times", func(v *Cluster) {
			for i := range v.Quorum.Voters {
				v.Quorum.Voters[i].HeardMs = -1
			}
		}, 2, nil},
	} {
		v := threeBrokers()
		c.change(v)
		h := judge(v, map[string]int{"t": c.minISR}, 10)
		if !slices.Equal(h.Problems, c.want) {
			t.Errorf("%s: %q\nwant %q", c.rule, h.Problems, c.want)
		}
		if h.Healthy != (len(c.want) == 0) {
			t.Errorf("%s: healthy %v", c.rule, h.Healthy)
		}
	}
}

// TestPartitionsAreNamed: a sentence names some, and JSON all.
func TestPartitionsAreNamed(t *testing.T) {
	v := threeBrokers()
	for partition := int32(2); partition < 7; partition++ {
		v.Topics[0].Partitions = append(v.Topics[0].Partitions, kmsg.MetadataResponseTopicPartition{Partition: partition, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1}})
	}
	v.Topics[0].Partitions[1].ISR = nil
	h := judge(v, nil, 10)
	if want := "6 partitions have replicas that are not in sync: t-1, t-2, t-3, t-4, t-5 and 1 more"; len(h.Problems) != 1 || h.Problems[0].What != want || len(h.UnderReplicated) != 6 {
		t.Errorf("%v, %d", h.Problems, len(h.UnderReplicated))
	}
}

func TestWarningsLeaveTheClusterHealthy(t *testing.T) {
	v := upgradedBrokers()
	v.features[0].supported = oldRelease
	v.Topics[0].Partitions[1].Replicas, v.Topics[0].Partitions[1].ISR = []int32{2}, []int32{2}
	h := judge(v, nil, 10)
	want := []Problem{
		{"an upgrade is waiting to be finalized: moldau.version from 3 to 4, a.version from 0 to 2",
			"broker 1 runs an older release, which does not support moldau.version 4: restart it with the new release; " +
				"run moldau cluster upgrade once every node runs the new release and you no longer need to go back"},
		{"1 topic has only one replica (a partition is unavailable while its broker is down, and lost with its disk): t",
			"run moldau cluster replicate -r 3, or moldau topic alter TOPIC -r 3 for some of them; set default.replication.factor=3 for new topics"},
	}
	if !slices.Equal(h.Warnings, want) {
		t.Errorf("warnings %q\nwant %q", h.Warnings, want)
	}
	if !h.Healthy || len(h.Problems) != 0 || !slices.Equal(h.PendingUpgrades, wholeUpgrade) || !slices.Equal(h.SingleReplicaTopics, []string{"t"}) {
		t.Errorf("%+v", h)
	}
}

func TestSingleNodeHasNoReplicaWarning(t *testing.T) {
	v := threeBrokers()
	v.Members, v.Quorum.Voters, v.Quorum.Leader = v.Members[:1], v.Quorum.Voters[:1], 1
	v.Topics[0].Partitions = []kmsg.MetadataResponseTopicPartition{{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}}
	if h := judge(v, nil, 10); len(h.Warnings) != 0 {
		t.Errorf("warnings: %q", h.Warnings)
	}
}

// The package imports nothing of the broker, so it repeats a few of its constants.
func TestConstantsMatchTheBroker(t *testing.T) {
	if offsetsTopic != config.OffsetsTopic || transactionsTopic != config.TransactionsTopic ||
		VersionFeature != metadata.VersionFeature || roomMin != log.ResumeReserveFactor*log.DefaultReservedBytes {
		t.Error("a constant differs from the broker's")
	}
}
