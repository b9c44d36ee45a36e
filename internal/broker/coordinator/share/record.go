package share

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// The types of records, which are the versions of their keys.
const (
	snapshotType int16 = 0
	updateType   int16 = 1
)

const (
	valueVersion = 0
	// finishedTag is the tagged field DeliveryCompleteCount (KIP-1226).
	finishedTag = 0
	batchBytes  = 20
)

// value is a ShareSnapshotValue, or a ShareUpdateValue, which lacks StateEpoch and the timestamps.
type value struct {
	State
	snapshotEpoch        int32
	createdMs, writtenMs int64
}

func encodeKey(typ int16, k Key) []byte {
	b := kbin.AppendString(kbin.AppendInt16(nil, typ), k.Group)
	return kbin.AppendInt32(kbin.AppendUuid(b, k.Topic), k.Partition)
}

func decodeKey(b []byte) (typ int16, k Key, err error) {
	r := kbin.Reader{Src: b}
	if typ = r.Int16(); typ != snapshotType && typ != updateType {
		return typ, k, fmt.Errorf("share state record has unknown type %d", typ)
	}
	k = Key{r.String(), r.Uuid(), r.Int32()}
	if !r.Ok() {
		return typ, k, errors.New("the key of a share state record is truncated")
	}
	return typ, k, nil
}

func (v *value) encode(typ int16) []byte {
	b := make([]byte, 0, 56+batchBytes*len(v.Batches))
	b = kbin.AppendInt32(kbin.AppendInt16(b, valueVersion), v.snapshotEpoch)
	if typ == snapshotType {
		b = kbin.AppendInt32(b, v.StateEpoch)
	}
	b = kbin.AppendInt64(kbin.AppendInt32(b, int32(v.LeaderEpoch)), int64(v.Start))
	if typ == snapshotType {
		b = kbin.AppendInt64(kbin.AppendInt64(b, v.createdMs), v.writtenMs)
	}
	b = kbin.AppendCompactArrayLen(b, len(v.Batches))
	for _, batch := range v.Batches {
		b = kbin.AppendInt64(kbin.AppendInt64(b, int64(batch.First)), int64(batch.Last))
		b = append(kbin.AppendInt16(kbin.AppendInt8(b, int8(batch.State)), batch.Deliveries), 0)
	}
	b = kbin.AppendInt32(append(b, 2, finishedTag, 4), v.Finished)
	report := v.Report.Encode()
	b = kbin.AppendUvarint(b, wire.ShareReportTag)
	b = kbin.AppendUvarint(b, uint32(len(report)))
	return append(b, report...)
}

// decodeValue leaves Finished zero: it follows from the batches.
func decodeValue(typ int16, b []byte) (*value, error) {
	r := &kbin.Reader{Src: b}
	if version := r.Int16(); version != valueVersion {
		return nil, fmt.Errorf("share state record has unknown version %d", version)
	}
	v := &value{snapshotEpoch: r.Int32()}
	if typ == snapshotType {
		v.StateEpoch = r.Int32()
	}
	v.LeaderEpoch, v.Start = ids.LeaderEpoch(r.Int32()), ids.Offset(r.Int64())
	if typ == snapshotType {
		v.createdMs, v.writtenMs = r.Int64(), r.Int64()
	}
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		v.Batches = append(v.Batches, Batch{ids.Offset(r.Int64()), ids.Offset(r.Int64()), DeliveryState(r.Int8()), r.Int16()})
		readTags(r)
	}
	if v.Report = wire.DecodeShareReport(readTags(r)); !r.Ok() {
		return nil, errors.New("share state record is truncated")
	}
	return v, checkBatches(v.Batches)
}

// readTags reads tagged fields, and returns the value of the report, if it is among them.
func readTags(r *kbin.Reader) (report []byte) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		tag := r.Uvarint()
		if value := r.Span(int(r.Uvarint())); tag == wire.ShareReportTag {
			report = value
		}
	}
	return report
}

// offsetMax leaves room for the arithmetic on offsets.
const offsetMax = 1 << 62

func checkBatches(batches []Batch) error {
	for _, b := range batches {
		if b.First < 0 || b.First > b.Last || b.Last > offsetMax {
			return fmt.Errorf("share state has a batch from offset %d to %d", b.First, b.Last)
		}
	}
	return nil
}
