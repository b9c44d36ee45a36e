package metadata

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// A RetainedTopic is a deleted topic that can still be brought back (ADR 0067). Its partitions have no
// leader and no ISR. Their ELR are the brokers with a complete copy, and LastKnownELR has the last leader
// while that has any copy.
type RetainedTopic struct {
	Topic
	DeletedMs, UntilMs int64
	Configs            map[string]string
	RemoteLogs         map[int32]RemoteLog // by partition
}

// A TxnOutcome says how a transaction ended while its topic was deleted, so that a partition got no marker.
type TxnOutcome struct {
	Partition int32
	// LeaderEpoch is the partition's at the deletion. The transaction began no later.
	LeaderEpoch ids.LeaderEpoch
	Producer    ids.ProducerID
	Commit      bool
}

// Outcome returns whether the transaction that a producer began in a leader epoch was committed, if it
// ended while the topic was deleted.
func (t *Topic) Outcome(partition int32, producer ids.ProducerID, began ids.LeaderEpoch) (commit, ended bool) {
	for _, o := range t.Outcomes {
		if o.Partition == partition && o.Producer == producer && began <= o.LeaderEpoch {
			return o.Commit, true
		}
	}
	return false, false
}

// Keeps reports whether a partition of a RetainedTopic counts on the copy of a broker.
func (p *Partition) Keeps(node ids.NodeID) bool {
	return slices.Contains(p.ELR, node) || slices.Contains(p.LastKnownELR, node)
}

// RetainedTopic returns the retained topic with an id.
func (img *Image) RetainedTopic(id ids.TopicID) (*RetainedTopic, bool) {
	return img.retained.Get(string(id[:]))
}

// RetainedTopics returns all retained topics, in the order of their ids.
func (img *Image) RetainedTopics() iter.Seq[*RetainedTopic] {
	return func(yield func(*RetainedTopic) bool) {
		img.retained.Scan(func(_ string, t *RetainedTopic) bool { return yield(t) })
	}
}

// RetainedSince returns the retained topics that were deleted at a time or later. It is cheap if there are none.
func (img *Image) RetainedSince(ms int64) iter.Seq[*RetainedTopic] {
	return func(yield func(*RetainedTopic) bool) {
		if ms <= img.lastRetainedMs {
			img.retained.Scan(func(_ string, t *RetainedTopic) bool { return t.DeletedMs < ms || yield(t) })
		}
	}
}

// KeptTopic returns the topic with an id, whether it exists or is retained.
func (img *Image) KeptTopic(id ids.TopicID) (*Topic, bool) {
	if t, ok := img.RetainedTopic(id); ok {
		return &t.Topic, true
	}
	return img.TopicByID(id)
}

// LostPartitions returns the partitions of which no registered broker has a copy that may lead.
func (img *Image) LostPartitions(t *RetainedTopic) (lost []int32) {
	for i, p := range t.Partitions {
		if img.registered(p.ELR) == nil && img.registered(p.LastKnownELR) == nil {
			lost = append(lost, int32(i))
		}
	}
	return lost
}

// registered returns the registered brokers among nodes, or nil.
func (img *Image) registered(nodes []ids.NodeID) []ids.NodeID {
	return orNil(slices.DeleteFunc(slices.Clone(nodes), func(id ids.NodeID) bool {
		_, ok := img.Broker(id)
		return !ok
	}))
}

// RetainedChanged reports whether the delta may have added, changed or removed a retained topic.
func (d *Delta) RetainedChanged() bool { return d.ownRetained }

// ForgottenTopics returns the retained topics that the delta has removed for good.
func (d *Delta) ForgottenTopics() []*Topic { return d.forgotten }

func (d *Delta) editRetained() *ordered.Map[*RetainedTopic] {
	if !d.ownRetained {
		d.ownRetained = true
		d.next.retained = d.base.retained.Copy()
	}
	return &d.next.retained
}

func (d *Delta) replayRetain(rec *RetainTopicRecord) error {
	t, ok := d.next.TopicByID(rec.TopicID)
	if !ok {
		return fmt.Errorf("no topic has id %s", rec.TopicID)
	}
	kept := &RetainedTopic{
		Topic:      *t,
		DeletedMs:  rec.DeletedMs,
		UntilMs:    rec.UntilMs,
		Configs:    d.next.Config(ConfigResource{ResourceTopic, t.Name}),
		RemoteLogs: make(map[int32]RemoteLog),
	}
	kept.Partitions = slices.Clone(t.Partitions)
	for i, p := range t.Partitions {
		kept.Partitions[i] = new(*p)
		kept.Partitions[i].retire()
		if log, ok := d.next.RemoteLog(t.ID, int32(i)); ok {
			kept.RemoteLogs[int32(i)] = log
		}
	}
	d.removeTopic(t)
	d.next.lastRetainedMs = max(d.next.lastRetainedMs, rec.DeletedMs)
	d.editRetained().Set(string(t.ID[:]), kept)
	return nil
}

// retire makes p a partition of a RetainedTopic. Doing so again changes nothing.
func (p *Partition) retire() {
	if p.Leader != ids.NoNode {
		p.LastKnownELR = []ids.NodeID{p.Leader}
	}
	if len(p.ISR) > 0 {
		p.ELR = p.ISR
	}
	p.Leader = ids.NoNode
	p.ISR = []ids.NodeID{}
}

func (d *Delta) replayUndelete(rec *UndeleteTopicRecord) error {
	kept, ok := d.next.RetainedTopic(rec.TopicID)
	if !ok {
		return fmt.Errorf("no retained topic has id %s", rec.TopicID)
	}
	if other, taken := d.next.Topic(kept.Name); taken {
		return fmt.Errorf("topic %q exists with id %s", kept.Name, other.ID)
	}
	d.editRetained().Delete(string(kept.ID[:]))
	t := &Topic{Name: kept.Name, ID: kept.ID, Outcomes: kept.Outcomes, Link: kept.Link}
	for _, p := range kept.Partitions {
		d.appendPartition(t, d.next.returning(*p))
	}
	d.addTopic(t)
	d.setConfig(ConfigResource{ResourceTopic, t.Name}, maps.Clone(kept.Configs))
	for number, log := range kept.RemoteLogs {
		log.Held = log.ServedEnd() > log.Start // nobody has watched its objects meanwhile
		if err := d.replayRemoteLog(RemoteLogRecord{Partition: RemotePartition{t.ID, number}, Log: log}); err != nil {
			return err
		}
	}
	return nil
}

// returning returns a partition of a RetainedTopic as it comes back: no replica is online until its broker
// has found its copy.
func (img *Image) returning(p Partition) Partition {
	dirs := make([]ids.DirectoryID, len(p.Replicas))
	for i, node := range p.Replicas {
		dirs[i] = p.Directory(node)
		if dirs[i] == UnassignedDirectory || !dirs[i].Reserved() {
			dirs[i] = RetainedDirectory
		}
	}
	p.Directories = dirs
	p.ELR = img.registered(p.ELR)
	p.LastKnownELR = img.registered(p.LastKnownELR)
	p.LeaderEpoch++
	p.PartitionEpoch++
	return p
}

// forget removes a retained topic for good.
func (d *Delta) forget(t *RetainedTopic) {
	d.editRetained().Delete(string(t.ID[:]))
	d.forgotten = append(d.forgotten, &t.Topic)
	if len(t.RemoteLogs) > 0 {
		d.editDeletedRemote().Set(string(t.ID[:]), t.Name)
	}
}

func (d *Delta) replayLostCopies(rec *LostCopiesRecord) error {
	before, ok := d.next.RetainedTopic(rec.TopicID)
	if !ok {
		return fmt.Errorf("no retained topic has id %s", rec.TopicID)
	}
	t, node := *before, []ids.NodeID{rec.BrokerID}
	t.Partitions = slices.Clone(t.Partitions)
	for _, number := range rec.Partitions {
		if int(number) >= len(t.Partitions) {
			return fmt.Errorf("partition %d is out of range for topic %q with %d partitions", number, t.Name, len(t.Partitions))
		}
		p := new(*t.Partitions[number])
		t.Partitions[number] = p
		p.ELR = orNil(Except(p.ELR, node))
		if !rec.TailOnly {
			p.LastKnownELR = orNil(Except(p.LastKnownELR, node))
		}
	}
	d.editRetained().Set(string(t.ID[:]), &t)
	return nil
}

func (d *Delta) replayTxnOutcome(rec *TxnOutcomeRecord) error {
	if before, ok := d.next.RetainedTopic(rec.TopicID); ok {
		t := *before
		t.Outcomes = append(slices.Clip(t.Outcomes), rec.Outcome)
		d.editRetained().Set(string(t.ID[:]), &t)
		return nil
	}
	t, err := d.editTopic(rec.TopicID)
	if err == nil {
		t.Outcomes = append(slices.Clip(t.Outcomes), rec.Outcome)
	}
	return err
}

// yieldRetained creates and deletes each retained topic. It must come before the topics that have the names now.
func (img *Image) yieldRetained(yield func(Record) bool) bool {
	for t := range img.RetainedTopics() {
		if !t.yield(yield) || !yieldConfig(yield, ConfigResource{ResourceTopic, t.Name}, t.Configs) {
			return false
		}
		for _, number := range slices.Sorted(maps.Keys(t.RemoteLogs)) {
			if !yield(&RemoteLogRecord{Partition: RemotePartition{t.ID, number}, Log: t.RemoteLogs[number]}) {
				return false
			}
		}
		if !yield(&RetainTopicRecord{TopicID: t.ID, DeletedMs: t.DeletedMs, UntilMs: t.UntilMs}) {
			return false
		}
	}
	return true
}
