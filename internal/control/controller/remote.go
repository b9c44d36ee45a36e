package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/tagged"
)

// Tagged fields of AssignReplicasToDirs, which only a node can send, and only for itself.
// docs/develop/format/peer.md describes them.
const (
	remoteRequestField tagged.Field[remoteRequest] = 10_035
	remoteOutcomeField tagged.Field[remoteOutcome] = 10_035
)

// remoteRequest asks for a change of tiered storage, the backup or a link, and states the conditions for it.
type remoteRequest struct {
	Envelope    []byte          `json:"envelope"`
	LeaderEpoch ids.LeaderEpoch `json:"leader_epoch"`
	// Previous is the generation, or the owner epoch, that the record replaces.
	Previous  int64 `json:"previous"`
	WasHeld   bool  `json:"was_held"` // see RemoteCommit
	WasGiveUp bool  `json:"was_give_up"`
	// StartOnly is set if only the start offset of a RemoteLogRecord counts.
	StartOnly bool `json:"start_only"`
	// Restore is set if the records are the remote logs of a topic that is to be created.
	Restore *restoreRequest `json:"restore,omitempty"`
	// Link is set if the records are about links.
	Link  *linkRequest  `json:"link,omitempty"`
	Saved *savedRequest `json:"saved,omitempty"`
}

// remoteOutcome explains the error code of the response.
type remoteOutcome struct {
	Message string `json:"message"`
	// Rejected is set if no copy of the request has taken effect, and none can any more.
	Rejected bool `json:"rejected"`
}

// errOutcomeUnknown is the code for a request that is not granted now, but of which another copy
// may have been, or may be later. Every other code of this file is final.
var errOutcomeUnknown = kerr.InvalidUpdateVersion

// remoteSender is the process that has made a remoteRequest.
type remoteSender struct {
	node        ids.NodeID
	brokerEpoch int64
}

// changeRemote decides on a request of a RemoteClient.
func (c *Core) changeRemote(req *kmsg.AssignReplicasToDirsRequest, asked *remoteRequest) (*kmsg.AssignReplicasToDirsResponse, []metadata.Record) {
	resp := kmsg.NewPtrAssignReplicasToDirsResponse()
	recs, refusal := c.decideRemote(remoteSender{ids.NodeID(req.BrokerID), req.BrokerEpoch}, asked)
	var outcome remoteOutcome
	if refusal != nil {
		resp.ErrorCode = refusal.Code.Code
		outcome = remoteOutcome{Message: refusal.Message, Rejected: refusal.Code != errOutcomeUnknown}
	}
	remoteOutcomeField.Set(&resp.UnknownTags, outcome)
	return resp, recs
}

// withConsequences returns a record about tiered storage, and those that must follow it.
func (c *Core) withConsequences(rec metadata.Record) []metadata.Record {
	if claim, ok := rec.(*metadata.RemoteOwnerRecord); ok && claim.Owner.Restored {
		return append([]metadata.Record{rec, PauseCleanup()}, revokeAllTokens(c.pending)...)
	}
	return append([]metadata.Record{rec}, c.passRemoteEpoch(rec)...)
}

// passRemoteEpoch returns the record that raises a partition's leader epoch beyond those of its remote
// log. Only restored metadata that adopts the bucket's state needs one.
func (c *Core) passRemoteEpoch(rec metadata.Record) []metadata.Record {
	committed, ok := rec.(*metadata.RemoteLogRecord)
	if !ok {
		return nil
	}
	t, _ := c.pending.TopicByID(committed.Partition.Topic)
	index := int(committed.Partition.Partition)
	p := *t.Partitions[index]
	if committed.Log.LastEpoch <= p.LeaderEpoch {
		return nil
	}
	p.LeaderEpoch = EpochBeyond(committed.Log.LastEpoch)
	return []metadata.Record{replacePartition(t, index, p)}
}

// decideRemote returns neither records nor a refusal if the metadata already is as requested.
func (c *Core) decideRemote(from remoteSender, asked *remoteRequest) ([]metadata.Record, *Refusal) {
	if !c.pending.HasTiering() {
		return nil, refuse(kerr.UnsupportedVersion, "tiered storage needs %s %d; upgrade every node and run moldau cluster upgrade",
			metadata.VersionFeature, metadata.TieringVersion)
	}
	recs, err := metadata.ReadEnvelope(asked.Envelope)
	switch {
	case err != nil:
		return nil, refuse(kerr.InvalidRequest, "%v", err)
	case len(recs) == 0:
		return nil, refuse(kerr.InvalidRequest, "the request has no records")
	case asked.Restore != nil:
		return c.restoreTopic(from, asked.Restore, recs)
	case asked.Link != nil:
		return c.changeLinks(from, asked.Link, recs)
	case asked.Saved != nil:
		return c.createSavedTopic(from, asked.Saved, recs)
	}
	if backup, ok := recs[0].(*metadata.BackupRecord); ok {
		return c.commitBackup(from, backup, recs[1:])
	}
	if len(recs) > 1 {
		return nil, refuse(kerr.InvalidRequest, "the request has %d records instead of one", len(recs))
	}
	rec, refusal := c.decideRemoteRecord(from, asked, recs[0])
	if rec == nil {
		return nil, refusal
	}
	return c.withConsequences(rec), nil
}

func (c *Core) decideRemoteRecord(from remoteSender, asked *remoteRequest, wanted metadata.Record) (metadata.Record, *Refusal) {
	switch rec := wanted.(type) {
	case *metadata.RemoteLogRecord:
		if asked.StartOnly {
			return c.raiseRemoteStart(from, asked.LeaderEpoch, rec)
		}
		return c.commitRemoteLog(from, asked, rec)
	case *metadata.RemoteOwnerRecord:
		return c.commitRemoteOwner(from, asked.Previous, rec)
	case *metadata.DeletedRemoteTopicRecord:
		return c.forgetRemoteTopic(from, rec.TopicID)
	case *metadata.TxnOutcomeRecord:
		return c.recordOutcome(rec)
	}
	return nil, refuse(kerr.InvalidRequest, "a broker cannot ask for a %T", wanted)
}

// commitRemoteLog looks at the generation before the sender, because an earlier copy of the request
// may have been accepted when the sender still led.
func (c *Core) commitRemoteLog(from remoteSender, asked *remoteRequest, rec *metadata.RemoteLogRecord) (metadata.Record, *Refusal) {
	next := &rec.Log
	if asked.Previous < 0 || next.Generation <= asked.Previous || next.Manifest.Generation > next.Generation || next.Start < 0 || next.End < 0 {
		return nil, refuse(kerr.InvalidRequest, "remote log %+v cannot follow generation %d", *next, asked.Previous)
	}
	stored, exists := c.pending.RemoteLog(rec.Partition.Topic, rec.Partition.Partition)
	// While a partition is detached, its start offset is the leader's. It may even have fallen.
	if exists && (!stored.Detached || next.Detached) {
		next.Start = max(next.Start, stored.Start)
	}
	if stored.Held && (!asked.WasHeld || stored.GiveUp != asked.WasGiveUp) {
		next.Held = true
		next.GiveUp = stored.GiveUp
	}
	repeated := *next
	repeated.Held = stored.Held
	repeated.GiveUp = stored.GiveUp
	switch {
	case repeated == stored:
		return nil, nil
	case stored.Generation > next.Generation:
		return nil, refuse(errOutcomeUnknown, "the remote log has generation %d, which is after %d", stored.Generation, next.Generation)
	}
	if refusal := c.checkRemoteLeader(from, rec.Partition, asked.LeaderEpoch); refusal != nil {
		return nil, refusal
	}
	switch {
	case next.Detached && !stored.Detached && exists && c.pending.IsTiered(rec.Partition.Topic):
		return nil, refuse(kerr.InvalidRequest, "remote.storage.enable is set again")
	case stored.Download && !next.Download && !next.Detached && !c.pending.IsTiered(rec.Partition.Topic):
		return nil, refuse(kerr.InvalidRequest, "the restored records are not downloaded yet, and would be deleted")
	case stored.Generation > asked.Previous:
		return nil, refuse(kerr.InvalidRequest, "the remote log has generation %d, not %d", stored.Generation, asked.Previous)
	case stored.Generation < asked.Previous:
		return nil, refuse(errOutcomeUnknown, "the remote log has generation %d, which is before %d", stored.Generation, asked.Previous)
	}
	return rec, nil
}

func (c *Core) raiseRemoteStart(from remoteSender, epoch ids.LeaderEpoch, rec *metadata.RemoteLogRecord) (metadata.Record, *Refusal) {
	stored, exists := c.pending.RemoteLog(rec.Partition.Topic, rec.Partition.Partition)
	if exists && stored.Start >= rec.Log.Start {
		return nil, nil
	}
	if refusal := c.checkRemoteLeader(from, rec.Partition, epoch); refusal != nil {
		return nil, refusal
	}
	if !exists || stored.Detached {
		return nil, refuse(kerr.InvalidRequest, "the partition is not attached to the bucket")
	}
	stored.Start = rec.Log.Start
	return &metadata.RemoteLogRecord{Partition: rec.Partition, Log: stored}, nil
}

// checkRemoteLeader refuses every sender but the partition's leader in its current epoch.
func (c *Core) checkRemoteLeader(from remoteSender, at metadata.RemotePartition, epoch ids.LeaderEpoch) *Refusal {
	t, ok := c.pending.TopicByID(at.Topic)
	if !ok {
		return refuse(kerr.UnknownTopicID, "no topic has id %s", at.Topic)
	}
	if at.Partition < 0 || int(at.Partition) >= len(t.Partitions) {
		return refuse(kerr.UnknownTopicOrPartition, "topic %q has no partition %d", t.Name, at.Partition)
	}
	switch p := t.Partitions[at.Partition]; {
	case epoch > p.LeaderEpoch:
		return refuse(errOutcomeUnknown, "partition %d of topic %q has not reached leader epoch %d", at.Partition, t.Name, epoch)
	case epoch < p.LeaderEpoch:
		return refuse(kerr.FencedLeaderEpoch, "partition %d of topic %q has leader epoch %d, not %d", at.Partition, t.Name, p.LeaderEpoch, epoch)
	case p.Leader != from.node:
		return refuse(kerr.NotLeaderForPartition, "broker %d does not lead partition %d of topic %q", from.node, at.Partition, t.Name)
	}
	return c.checkBrokerEpoch(from.node, from.brokerEpoch)
}

func (c *Core) commitRemoteOwner(from remoteSender, previous int64, rec *metadata.RemoteOwnerRecord) (metadata.Record, *Refusal) {
	switch stored := c.pending.RemoteOwner(); {
	case rec.Owner.Epoch <= previous || rec.Owner.ID.IsZero():
		return nil, refuse(kerr.InvalidRequest, "owner %+v cannot follow epoch %d", rec.Owner, previous)
	case rec.Owner == stored:
		return nil, nil
	case stored.Epoch != previous:
		return nil, refuse(errOutcomeUnknown, "the claim on the bucket has epoch %d, not %d", stored.Epoch, previous)
	}
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	return rec, nil
}

func (c *Core) forgetRemoteTopic(from remoteSender, id ids.TopicID) (metadata.Record, *Refusal) {
	name, deleted := c.pending.DeletedRemoteTopic(id)
	if !deleted {
		return nil, nil
	}
	if refusal := c.checkBrokerEpoch(from.node, from.brokerEpoch); refusal != nil {
		return nil, refusal
	}
	return &metadata.DeletedRemoteTopicRecord{TopicID: id, Name: name, Forget: true}, nil
}

// checkNotDeletedRemote refuses to bring back the id of a topic that is retained, or whose objects are being deleted.
func (c *Core) checkNotDeletedRemote(id ids.TopicID) *Refusal {
	if t, retained := c.pending.RetainedTopic(id); retained {
		return refuse(kerr.TopicAlreadyExists, "id %s belongs to the deleted topic %q, which is still kept; run moldau topic undelete %[2]s --id=%[1]s first", id, t.Name)
	}
	name, deleted := c.pending.DeletedRemoteTopic(id)
	if !deleted {
		return nil
	}
	return refuse(kerr.TopicAlreadyExists, "id %s belongs to the deleted topic %q, whose objects are being removed from the bucket; "+
		"check that the bucket is reachable, and try again after remote.log.delete.grace.ms", id, name)
}
