package metadata

import (
	"encoding/binary"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// LinkedTopic is the state of a topic that is or was copied by a link. It lasts as long as the topic.
type LinkedTopic struct {
	Link string // the name of a link, which may have been removed
	// Version counts the changes, so that a broker can make one on top of what it has seen.
	Version int64
	State   LinkState
	SinceMs int64  // when it entered State
	Cause   string // of LinkStopped

	SourceCluster string
	SourceName    string
	SourceID      ids.TopicID // zero if the source has no topic ids
	Turn          int64       // above the source topic's, so it tells which of two topics has copied the other last
	Origins       []string    // the ids of all clusters through which records reach the topic

	// Configs has the topic configs as the link last set them. It sets only what has changed since.
	Configs map[string]string
	// TombstoneMs is the source's delete.retention.ms, or -1 if the source does not compact the topic.
	TombstoneMs  int64
	OwnRetention bool

	// Partitions may be shorter than the topic's. See Partition.
	Partitions []LinkedPartition
}

// LinkState is the state of a LinkedTopic. The numbers are stored.
type LinkState int8

// The states of a linked topic. Leaders copy in LinkCopying and LinkDraining.
const (
	LinkCopying    LinkState = 0
	LinkPaused     LinkState = 1
	LinkStopped    LinkState = 2
	LinkDraining   LinkState = 3 // a promotion waits for producers to leave the source
	LinkPromoting  LinkState = 4 // the ends are being compared with the source's
	LinkFreezing   LinkState = 5 // a failover is reading the ends
	LinkAborting   LinkState = 6 // it has recorded them, and aborts the open transactions
	LinkReversing  LinkState = 7 // this cluster's own transactions may still end
	LinkPromoted   LinkState = 8
	LinkFailedOver LinkState = 9
)

// Copies reports whether leaders copy in this state, unless the link is paused.
func (s LinkState) Copies() bool { return s == LinkCopying || s == LinkDraining }

// OffsetsFollow reports whether the link may change groups' offsets in this state.
func (s LinkState) OffsetsFollow() bool { return s.Copies() || s == LinkPaused }

// LinkedPartition is one partition of a LinkedTopic.
type LinkedPartition struct {
	// Compacted is the offset up to which the source is known to have compacted. No replica compacts further.
	Compacted ids.Offset
	// Below Doubted, the source may have purged tombstones or markers before they were copied. Below Checked,
	// a comparison has shown that none is missed.
	Doubted, Checked ids.Offset

	// The records from Cut on that were written before the leader epoch CutEpoch are void, and every replica
	// removes them. CutEpoch is 0 if there is no cut.
	Cut      ids.Offset
	CutEpoch ids.LeaderEpoch

	// These describe the end of the copy, from LinkAborting or LinkPromoted on.
	End, StableEnd ids.Offset
	Aborted        int32      // the transactions that were open
	SourceEnd      ids.Offset // as of ContactMs
	ContactMs      int64      // 0 if there was no contact
	// Own is the offset of the first batch that this cluster writes, once the topic is writable.
	Own ids.Offset
}

// NextCutEpoch in LinkedPartition.CutEpoch asks the controller to begin a leader epoch, and to put it there.
const NextCutEpoch ids.LeaderEpoch = -1

// ReadOnly reports whether clients cannot write to the topic. t may be nil.
func (t *LinkedTopic) ReadOnly() bool {
	return t != nil && t.State != LinkPromoted && t.State != LinkFailedOver
}

// Partition returns the state of a partition, which is zero if none is stored. t may be nil.
func (t *LinkedTopic) Partition(number int32) LinkedPartition {
	if t == nil || int(number) >= len(t.Partitions) {
		return LinkedPartition{}
	}
	return t.Partitions[number]
}

// Lineage returns what other clusters' links may know of the topic.
func (t *LinkedTopic) Lineage() linkapi.Lineage {
	l := linkapi.Lineage{Link: t.Link, SourceCluster: t.SourceCluster, SourceName: t.SourceName, SourceID: t.SourceID, Turn: t.Turn}
	if t.ReadOnly() {
		l.Origins = t.Origins
		return l
	}
	l.Ended = true
	for _, p := range t.Partitions {
		l.Ends = append(l.Ends, int64(p.End))
		l.StableEnds = append(l.StableEnds, int64(p.StableEnd))
	}
	return l
}

// NextLink returns a copy of the topic's Link that may be changed, with the next version and all partitions.
func (t *Topic) NextLink() *LinkedTopic {
	next := new(LinkedTopic)
	if t.Link != nil {
		*next = *t.Link
	}
	next.Version++
	stored := next.Partitions
	next.Partitions = make([]LinkedPartition, len(t.Partitions))
	copy(next.Partitions, stored)
	return next
}

// LinkedTopics returns the topics that the link of that name copies or has copied, in the order of their names.
func (img *Image) LinkedTopics(link string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range img.Topics() {
			if t.Link != nil && t.Link.Link == link && !yield(t) {
				return
			}
		}
	}
}

// ChangedLinkedTopics returns the topics that existed before the delta, and whose Link it has changed.
func (d *Delta) ChangedLinkedTopics() (changed []*Topic) {
	for _, c := range d.topics {
		if c.before != nil && c.now != nil && c.before.Link != c.now.Link {
			changed = append(changed, c.now)
		}
	}
	return changed
}

// LinkedTopicRecord replaces the Link of a topic.
type LinkedTopicRecord struct {
	TopicID ids.TopicID
	Link    LinkedTopic
}

func (d *Delta) replayLinkedTopic(rec *LinkedTopicRecord) error {
	t, err := d.editTopic(rec.TopicID)
	if err != nil {
		return err
	}
	if t.Link != nil && rec.Link.Version <= t.Link.Version {
		return fmt.Errorf("version %d of the link of topic %q cannot follow version %d", rec.Link.Version, t.Name, t.Link.Version)
	}
	t.Link = new(rec.Link)
	return nil
}

func (*LinkedTopicRecord) kind() (recordType, recordVersion) { return typeLinkedTopic, 0 }

func (rec *LinkedTopicRecord) appendBody(dst []byte) []byte {
	t := &rec.Link
	dst = append(dst, rec.TopicID[:]...)
	dst = appendString(dst, t.Link)
	dst = appendVarints(dst, t.Version, int64(t.State), t.SinceMs)
	dst = appendString(dst, t.Cause)
	dst = appendString(dst, t.SourceCluster)
	dst = appendString(dst, t.SourceName)
	dst = append(dst, t.SourceID[:]...)
	dst = binary.AppendVarint(dst, t.Turn)
	dst = binary.AppendUvarint(dst, uint64(len(t.Origins)))
	for _, cluster := range t.Origins {
		dst = appendString(dst, cluster)
	}
	dst = binary.AppendUvarint(dst, uint64(len(t.Configs)))
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		dst = appendString(dst, name)
		dst = appendString(dst, t.Configs[name])
	}
	dst = binary.AppendVarint(dst, t.TombstoneMs)
	dst = appendBool(dst, t.OwnRetention)
	dst = binary.AppendUvarint(dst, uint64(len(t.Partitions)))
	for _, p := range t.Partitions {
		dst = appendVarints(dst, int64(p.Compacted), int64(p.Doubted), int64(p.Checked), int64(p.Cut), int64(p.CutEpoch))
		dst = appendVarints(dst, int64(p.End), int64(p.StableEnd), int64(p.Aborted), int64(p.SourceEnd), p.ContactMs, int64(p.Own))
	}
	return dst
}

func appendVarints(dst []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		dst = binary.AppendVarint(dst, n)
	}
	return dst
}

// linkedPartitionBytesMin is the size of the shortest encoding of a LinkedPartition.
const linkedPartitionBytesMin = 11

func (rec *LinkedTopicRecord) readBody(r *reader, _ recordVersion) {
	rec.TopicID = r.uuid()
	rec.Link = LinkedTopic{
		Link:          r.string(),
		Version:       r.varint(),
		State:         LinkState(r.bounded(0, int64(LinkFailedOver))),
		SinceMs:       r.varint(),
		Cause:         r.string(),
		SourceCluster: r.string(),
		SourceName:    r.string(),
		SourceID:      r.uuid(),
		Turn:          r.varint(),
	}
	t := &rec.Link
	for range r.count(1) {
		t.Origins = append(t.Origins, r.string())
	}
	for range r.count(2) {
		if t.Configs == nil {
			t.Configs = make(map[string]string)
		}
		name := r.string()
		t.Configs[name] = r.string()
	}
	t.TombstoneMs = r.varint()
	t.OwnRetention = r.bool()
	for range r.count(linkedPartitionBytesMin) {
		t.Partitions = append(t.Partitions, r.linkedPartition())
	}
}

func (r *reader) linkedPartition() LinkedPartition {
	offset := func() ids.Offset { return ids.Offset(r.varint()) }
	return LinkedPartition{
		Compacted: offset(),
		Doubted:   offset(),
		Checked:   offset(),
		Cut:       offset(),
		CutEpoch:  ids.LeaderEpoch(r.bounded(int64(NextCutEpoch), math.MaxInt32)),
		End:       offset(),
		StableEnd: offset(),
		Aborted:   int32(r.bounded(0, math.MaxInt32)),
		SourceEnd: offset(),
		ContactMs: r.varint(),
		Own:       offset(),
	}
}
