package quorum

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// The first byte of a record's value is the kind of the entry. The Raft entry's data is the whole
// value, except in the entries that Raft creates itself: a no-op has no data, and a configuration
// change has no kind byte.
const (
	kindNoOp          byte = 0 // opens a leader's term
	kindData          byte = 1 // a proposal for the state machine
	kindFounding      byte = 2 // the cluster id and the initial voters
	kindAdmission     byte = 3 // a later member; the index determines its Raft id
	kindConfiguration byte = 4 // Raft's ConfChangeV2
)

// withKind prefixes data with the kind byte.
func withKind(kind byte, data []byte) []byte {
	return append(append(make([]byte, 0, 1+len(data)), kind), data...)
}

// committedEntry splits a Raft entry into its kind and its payload.
func committedEntry(e *raftpb.Entry) Committed {
	c := Committed{Position: Position{Index: e.GetIndex(), Term: e.GetTerm()}}
	switch data := e.GetData(); {
	case e.GetType() == raftpb.EntryConfChangeV2:
		c.Kind = kindConfiguration
		c.Data = data
	case len(data) > 0:
		c.Kind = data[0]
		c.Data = data[1:]
	}
	return c
}

// appendEntry appends the record batch for one entry. Its offset is the index and its leader epoch
// is the term. group is the first index among the entries that are written and synced together, or
// 0 to omit it; see checkTail.
func appendEntry(dst []byte, entry *raftpb.Entry, group uint64, timestampMs int64) ([]byte, error) {
	epoch, err := leaderEpoch(entry.GetTerm())
	if err != nil {
		return nil, err
	}
	value := entry.GetData()
	switch t := entry.GetType(); {
	case t == raftpb.EntryConfChangeV2:
		value = withKind(kindConfiguration, value)
	case t != raftpb.EntryNormal:
		return nil, fmt.Errorf("entry %d has raft entry type %s, which this release cannot write", entry.GetIndex(), t)
	case len(value) == 0:
		value = []byte{kindNoOp}
	}
	var key []byte
	if group > 0 {
		key = binary.BigEndian.AppendUint64(nil, group)
	}
	b := record.NewBuilder()
	b.BaseOffset = ids.Offset(entry.GetIndex())
	b.LeaderEpoch = epoch
	batch, err := b.Append(timestampMs, key, value).Build(record.None)
	if err != nil {
		return nil, fmt.Errorf("encoding entry %d: %w", entry.GetIndex(), err)
	}
	return append(dst, batch...), nil
}

// readEntry decodes the batch of one entry and its write group, which is 0 if it was omitted. The
// entry does not alias b.
func readEntry(b record.Batch) (entry *raftpb.Entry, group uint64, err error) {
	if !b.CheckCRC() {
		return nil, 0, fmt.Errorf("%w: the batch at offset %d fails its checksum", ErrDamaged, b.BaseOffset())
	}
	if b.BaseOffset() < 1 || b.LeaderEpoch() < 1 || b.Count() != 1 || b.LastOffsetDelta() != 0 {
		return nil, 0, fmt.Errorf("%w: the batch at offset %d, epoch %d, with %d records is not a metadata entry", ErrForeign, b.BaseOffset(), b.LeaderEpoch(), b.Count())
	}
	if b.Attributes().Control() {
		return nil, 0, fmt.Errorf("%w: the batch at offset %d is a control batch, as Apache Kafka writes them", ErrForeign, b.BaseOffset())
	}
	r, err := b.Sole()
	if err != nil {
		return nil, 0, fmt.Errorf("%w: the batch at offset %d: %w", ErrDamaged, b.BaseOffset(), err)
	}
	if len(r.Key) == 8 {
		group = binary.BigEndian.Uint64(r.Key)
	} else if len(r.Key) > 0 {
		return nil, 0, fmt.Errorf("%w: the record at offset %d has a key of %d bytes", ErrForeign, b.BaseOffset(), len(r.Key))
	}
	if len(r.Value) == 0 {
		return nil, 0, fmt.Errorf("%w: the record at offset %d has no value", ErrForeign, b.BaseOffset())
	}
	entryType := raftpb.EntryNormal
	kind := r.Value[0]
	var data []byte
	switch {
	case kind == kindNoOp && len(r.Value) == 1:
	case (kind == kindData || kind == kindFounding || kind == kindAdmission) && len(r.Value) > 1:
		data = append([]byte(nil), r.Value...)
	case kind == kindConfiguration:
		entryType = raftpb.EntryConfChangeV2
		data = append([]byte(nil), r.Value[1:]...)
	default:
		return nil, 0, fmt.Errorf("%w: the record at offset %d has kind %d, which this release does not support", ErrForeign, b.BaseOffset(), kind)
	}
	return entryOf(uint64(b.BaseOffset()), uint64(b.LeaderEpoch()), entryType, data), group, nil
}

func entryOf(index, term uint64, t raftpb.EntryType, data []byte) *raftpb.Entry {
	return &raftpb.Entry{Index: &index, Term: &term, Type: t.Enum(), Data: data}
}
