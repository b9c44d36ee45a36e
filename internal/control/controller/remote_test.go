package controller

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// remoteCluster is brokers 1 and 2, and one partition that broker 1 leads in epoch 0.
type remoteCluster struct {
	t    *testing.T
	core *Core
}

var remotePartition = metadata.RemotePartition{Topic: testID(70)}

func newRemoteCluster(t *testing.T, level int16) *remoteCluster {
	c := &remoteCluster{t: t, core: coreOfLevel(testConfig, level)}
	c.accept(
		&metadata.RegisterBrokerRecord{BrokerID: 1, IncarnationID: testID(1), BrokerEpoch: 10},
		&metadata.RegisterBrokerRecord{BrokerID: 2, IncarnationID: testID(2), BrokerEpoch: 10},
		&metadata.TopicRecord{Name: "t", TopicID: remotePartition.Topic},
		&metadata.PartitionRecord{TopicID: remotePartition.Topic, Partition: metadata.Partition{Replicas: []ids.NodeID{1, 2}, Leader: 1}},
	)
	return c
}

func (c *remoteCluster) accept(recs ...metadata.Record) {
	c.t.Helper()
	if err := c.core.Accept(recs, c.core.pending.Offset+1, 1); err != nil {
		c.t.Fatal(err)
	}
	c.core.Commit(c.core.pending, true)
}

func (c *remoteCluster) elect(leader ids.NodeID) {
	c.accept(&metadata.PartitionChangeRecord{TopicID: remotePartition.Topic, Leader: leader})
}

func (c *remoteCluster) client(node ids.NodeID, brokerEpoch int64) *RemoteClient {
	return NewRemoteClient(node, func() int64 { return brokerEpoch }, func(_ context.Context, _ Caller, sent kmsg.Request) kmsg.Response {
		req := kmsg.NewPtrAssignReplicasToDirsRequest()
		if err := req.ReadFrom(sent.AppendTo(nil)); err != nil {
			c.t.Fatal(err)
		}
		asked, _ := remoteRequestField.Get(&req.UnknownTags)
		resp, recs := c.core.changeRemote(req, asked)
		c.accept(recs...)
		return resp
	})
}

func (c *remoteCluster) commit(node ids.NodeID, epoch ids.LeaderEpoch, previous int64, log metadata.RemoteLog) error {
	return c.client(node, 10).Commit(c.t.Context(), RemoteCommit{Partition: remotePartition, LeaderEpoch: epoch, Previous: previous, Log: log})
}

func (c *remoteCluster) raise(node ids.NodeID, epoch ids.LeaderEpoch, start ids.Offset) error {
	return c.client(node, 10).RaiseStart(c.t.Context(), remotePartition, epoch, start)
}

// The outcomes of a request.
const (
	granted  = "granted"
	rejected = "rejected"
	unknown  = "unknown"
)

func (c *remoteCluster) want(want string, err error) {
	c.t.Helper()
	got := unknown
	if err == nil {
		got = granted
	} else if errors.Is(err, ErrRemoteRejected) {
		got = rejected
	}
	if got != want {
		c.t.Errorf("the outcome is %s (%v), want %s", got, err, want)
	}
}

func (c *remoteCluster) wantLog(want metadata.RemoteLog) {
	c.t.Helper()
	if got, _ := c.core.pending.RemoteLog(remotePartition.Topic, 0); got != want {
		c.t.Errorf("the remote log is %+v, want %+v", got, want)
	}
}

func uploaded(generation int64, nonce uint64, start, end ids.Offset) metadata.RemoteLog {
	return metadata.RemoteLog{Generation: generation, Manifest: metadata.ManifestID{Generation: generation, Nonce: nonce}, Start: start, End: end}
}

// The segments of two leaders overlapped in apache/kafka#15817.
func TestOnlyTheLeaderCommitsOnTheCurrentGeneration(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.want(rejected, c.commit(2, 0, 0, uploaded(1, 2, 0, 10)))
	c.want(rejected, c.client(1, 9).Commit(t.Context(), RemoteCommit{Partition: remotePartition, Log: uploaded(1, 3, 0, 10)}))
	c.want(rejected, c.commit(1, 0, 0, uploaded(0, 1, 0, 10)))
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.want(rejected, c.commit(1, 0, 0, uploaded(1, 4, 0, 10)))
	c.want(rejected, c.commit(1, 0, 0, uploaded(2, 4, 0, 20)))
	c.want(unknown, c.commit(1, 0, 2, uploaded(3, 4, 0, 20)))
	c.want(unknown, c.commit(1, 1, 1, uploaded(2, 4, 0, 20)))
	c.elect(2)
	c.elect(1)
	c.want(rejected, c.commit(1, 0, 1, uploaded(2, 1, 0, 20)))
	c.wantLog(uploaded(1, 1, 0, 10))
	c.want(granted, c.commit(1, 2, 1, uploaded(9, 1, 0, 90))) // as in adopting a commit of the bucket
	c.wantLog(uploaded(9, 1, 0, 90))
}

// A leader deletes the objects of a rejected commit, so one whose response was lost must never be
// reported as rejected when it is sent again.
func TestAcceptedCommitIsNeverRejected(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.elect(2)
	c.want(granted, c.raise(2, 1, 5))
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.wantLog(uploaded(1, 1, 5, 10))
	c.want(granted, c.commit(2, 1, 1, uploaded(2, 2, 5, 20)))
	c.want(unknown, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
}

// DeleteRecords was undone in redpanda-data/redpanda#27952.
func TestRemoteStartNeverFallsWhileAttached(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.want(rejected, c.raise(1, 0, 5))
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.want(rejected, c.raise(2, 0, 15))
	c.want(granted, c.raise(1, 0, 15))
	c.want(granted, c.raise(1, 0, 3))
	c.want(granted, c.commit(1, 0, 1, uploaded(2, 1, 0, 20)))
	c.wantLog(uploaded(2, 1, 15, 20))
	c.elect(1)
	c.want(rejected, c.raise(1, 0, 16))

	c.want(granted, c.commit(1, 1, 2, metadata.RemoteLog{Generation: 3, Detached: true}))
	c.wantLog(metadata.RemoteLog{Generation: 3, Detached: true, Start: 15})
	c.want(rejected, c.raise(1, 1, 16))
	// The log was lost meanwhile and began again. The old start would discard its records.
	c.want(granted, c.commit(1, 1, 3, metadata.RemoteLog{Generation: 4, Start: 2, End: 2}))
	c.wantLog(metadata.RemoteLog{Generation: 4, Start: 2, End: 2})
}

func TestCommitThatMissedAClaimKeepsTheHold(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	claim := func(epoch int64) {
		c.want(granted, c.client(2, 10).CommitOwner(t.Context(), epoch-1, metadata.RemoteOwner{Epoch: epoch, ID: testID(31), Claimed: epoch}))
	}
	held := func(log metadata.RemoteLog) metadata.RemoteLog {
		log.Held = true
		return log
	}
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	claim(1)
	c.want(granted, c.commit(1, 0, 1, uploaded(2, 1, 0, 20)))
	c.wantLog(held(uploaded(2, 1, 0, 20)))

	release := RemoteCommit{Partition: remotePartition, Previous: 2, Log: uploaded(3, 1, 0, 20), WasHeld: true}
	c.want(granted, c.client(1, 10).Commit(t.Context(), release))
	c.wantLog(release.Log)
	claim(2)
	c.want(granted, c.client(1, 10).Commit(t.Context(), release)) // sent again
	c.wantLog(held(release.Log))

	// A claim that accepts a loss outlasts the check for an earlier claim, and only its own ends it.
	c.want(granted, c.client(2, 10).CommitOwner(t.Context(), 2, metadata.RemoteOwner{Epoch: 3, ID: testID(31), Claimed: 3, AcceptLoss: true}))
	release = RemoteCommit{Partition: remotePartition, Previous: 3, Log: uploaded(4, 1, 0, 20), WasHeld: true}
	c.want(granted, c.client(1, 10).Commit(t.Context(), release))
	givingUp := held(release.Log)
	givingUp.GiveUp = true
	c.wantLog(givingUp)
	release = RemoteCommit{Partition: remotePartition, Previous: 4, Log: uploaded(5, 1, 0, 20), WasHeld: true, WasGiveUp: true}
	c.want(granted, c.client(1, 10).Commit(t.Context(), release))
	c.wantLog(release.Log)
}

func TestOneBrokerRenewsTheOwner(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	first := metadata.RemoteOwner{Epoch: 1, ID: testID(31)}
	c.want(rejected, c.client(1, 9).CommitOwner(t.Context(), 0, first))
	c.want(granted, c.client(1, 10).CommitOwner(t.Context(), 0, first))
	c.want(granted, c.client(2, 10).CommitOwner(t.Context(), 0, first))
	c.want(unknown, c.client(2, 10).CommitOwner(t.Context(), 0, metadata.RemoteOwner{Epoch: 2, ID: testID(32)}))
	c.want(rejected, c.client(2, 10).CommitOwner(t.Context(), 1, metadata.RemoteOwner{Epoch: 1, ID: testID(32)}))
	if got := c.core.pending.RemoteOwner(); got != first {
		t.Errorf("the owner is %+v", got)
	}
}

// The janitor would delete the objects of a topic that came back under its id.
func TestOnlyTheClaimOfRestoredMetadataPausesCleanup(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	for i, restored := range []bool{false, true} {
		epoch := int64(i + 1)
		claim := metadata.RemoteOwner{Epoch: epoch, ID: testID(9), Claimed: epoch, Restored: restored}
		c.want(granted, c.client(1, 10).CommitOwner(t.Context(), epoch-1, claim))
		if paused := len(c.core.pending.Config(metadata.RollbackResource)) > 0; paused != restored {
			t.Errorf("after %+v, paused is %v", claim, paused)
		}
	}
}

func TestDeletedRemoteTopicCannotComeBackUntilForgotten(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion)
	c.want(granted, c.commit(1, 0, 0, uploaded(1, 1, 0, 10)))
	c.want(granted, c.client(1, 10).ForgetTopic(t.Context(), remotePartition.Topic))
	c.wantLog(uploaded(1, 1, 0, 10))
	c.accept(&metadata.RemoveTopicRecord{TopicID: remotePartition.Topic})
	c.want(rejected, c.commit(1, 0, 1, uploaded(2, 1, 0, 20)))
	bringBack := func() []*Refusal {
		_, adopted := c.core.AdoptTopic(&AdoptTopic{Name: "t", ID: remotePartition.Topic, Node: 1, LatestEpochs: []ids.LeaderEpoch{0}})
		_, restored := c.core.restoreReplica(1, 10, &custody.Restore{Topic: "t", TopicID: remotePartition.Topic})
		return []*Refusal{adopted, restored}
	}
	for _, refusal := range bringBack() {
		if refusal == nil || !strings.Contains(refusal.Message, "being removed from the bucket") {
			t.Errorf("before the topic is forgotten: %v", refusal)
		}
	}
	c.want(granted, c.client(2, 10).ForgetTopic(t.Context(), remotePartition.Topic))
	for _, refusal := range bringBack() {
		if refusal != nil {
			t.Errorf("after the topic is forgotten: %v", refusal)
		}
	}
}

func TestRemoteRequestsThatCannotBeServed(t *testing.T) {
	c := newRemoteCluster(t, metadata.TieringVersion-1)
	if err := c.commit(1, 0, 0, uploaded(1, 1, 0, 10)); !errors.Is(err, kerr.UnsupportedVersion) {
		t.Errorf("below the level: %v", err)
	}
	c = newRemoteCluster(t, metadata.TieringVersion)
	c.want(rejected, c.client(1, 10).request(t.Context(), remoteRequest{}, &metadata.RemoveTopicRecord{TopicID: remotePartition.Topic}))
	for _, resp := range []kmsg.Response{
		kmsg.NewPtrAssignReplicasToDirsResponse(), // of a release that ignores the field
		Reject(kmsg.NewPtrAssignReplicasToDirsRequest(), refuseTimedOut()),
	} {
		client := NewRemoteClient(1, func() int64 { return 10 }, func(context.Context, Caller, kmsg.Request) kmsg.Response { return resp })
		c.want(unknown, client.RaiseStart(t.Context(), remotePartition, 0, 5))
	}
}
