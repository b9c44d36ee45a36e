package metadata

import (
	"encoding/binary"
	"math"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// RetainTopicRecord deletes a topic, and keeps it as a RetainedTopic until a RemoveTopicRecord.
type RetainTopicRecord struct {
	TopicID            ids.TopicID
	DeletedMs, UntilMs int64
}

// UndeleteTopicRecord brings a RetainedTopic back.
type UndeleteTopicRecord struct{ TopicID ids.TopicID }

// LostCopiesRecord says that a broker no longer has its copies of partitions of a RetainedTopic.
type LostCopiesRecord struct {
	TopicID    ids.TopicID
	BrokerID   ids.NodeID
	Partitions []int32
	// TailOnly is set if it has them, but may have lost their last records in a crash.
	TailOnly bool
}

// TxnOutcomeRecord adds to the Outcomes of a topic. Only a snapshot has it for one that is not retained.
type TxnOutcomeRecord struct {
	TopicID ids.TopicID
	Outcome TxnOutcome
}

func (*RetainTopicRecord) kind() (recordType, recordVersion)   { return typeRetainTopic, 0 }
func (*UndeleteTopicRecord) kind() (recordType, recordVersion) { return typeUndeleteTopic, 0 }
func (*LostCopiesRecord) kind() (recordType, recordVersion)    { return typeLostCopies, 0 }
func (*TxnOutcomeRecord) kind() (recordType, recordVersion)    { return typeTxnOutcome, 0 }

func (rec *RetainTopicRecord) appendBody(dst []byte) []byte {
	dst = append(dst, rec.TopicID[:]...)
	dst = binary.AppendVarint(dst, rec.DeletedMs)
	return binary.AppendVarint(dst, rec.UntilMs)
}

func (rec *RetainTopicRecord) readBody(r *reader, _ recordVersion) {
	rec.TopicID = r.uuid()
	rec.DeletedMs = r.varint()
	rec.UntilMs = r.varint()
}

func (rec *UndeleteTopicRecord) appendBody(dst []byte) []byte { return append(dst, rec.TopicID[:]...) }

func (rec *UndeleteTopicRecord) readBody(r *reader, _ recordVersion) { rec.TopicID = r.uuid() }

func (rec *LostCopiesRecord) appendBody(dst []byte) []byte {
	dst = append(dst, rec.TopicID[:]...)
	dst = binary.AppendVarint(dst, int64(rec.BrokerID))
	dst = binary.AppendUvarint(dst, uint64(len(rec.Partitions)))
	for _, number := range rec.Partitions {
		dst = binary.AppendVarint(dst, int64(number))
	}
	return appendBool(dst, rec.TailOnly)
}

func (rec *LostCopiesRecord) readBody(r *reader, _ recordVersion) {
	rec.TopicID = r.uuid()
	rec.BrokerID = r.node()
	for range r.count(1) {
		rec.Partitions = append(rec.Partitions, int32(r.bounded(0, math.MaxInt32)))
	}
	rec.TailOnly = r.bool()
}

func (rec *TxnOutcomeRecord) appendBody(dst []byte) []byte {
	dst = append(dst, rec.TopicID[:]...)
	dst = binary.AppendVarint(dst, int64(rec.Outcome.Partition))
	dst = binary.AppendVarint(dst, int64(rec.Outcome.LeaderEpoch))
	dst = binary.AppendVarint(dst, int64(rec.Outcome.Producer))
	return appendBool(dst, rec.Outcome.Commit)
}

func (rec *TxnOutcomeRecord) readBody(r *reader, _ recordVersion) {
	rec.TopicID = r.uuid()
	rec.Outcome.Partition = int32(r.bounded(0, math.MaxInt32))
	rec.Outcome.LeaderEpoch = ids.LeaderEpoch(r.bounded(0, math.MaxInt32))
	rec.Outcome.Producer = ids.ProducerID(r.varint())
	rec.Outcome.Commit = r.bool()
}
