package producer

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	snapshotVersion      = 1
	snapshotHeaderBytes  = 10 // int16 version, uint32 CRC-32C of the rest, int32 entry count
	snapshotCRCAt        = 2
	snapshotCRCFrom      = 6
	snapshotEntryBytes   = 46
	snapshotFileBytesMax = 1 << 30 // 4.6 million producers with five batches each
	snapshotAdvice       = "remove it; the log rebuilds it from the batches that it still has"
)

// Snapshot is an encoded State. The log takes it while holding its lock, and writes it later.
type Snapshot struct {
	Offset  ids.Offset // it reflects every batch below this offset
	Content []byte
}

// Snapshot encodes the state, which must reflect every batch below at, as a Kafka producer snapshot
// of version 1, sorted by producer id.
//
// A producer gets one entry for each of its last batches, oldest first, so that all in-flight
// requests are recognized after a restart. Kafka writes only the last batch, and uses the last
// entry if it reads several.
func (s *State) Snapshot(at ids.Offset) Snapshot {
	entries := 0
	for _, e := range s.producers {
		entries += max(1, int(e.kept))
	}
	b := make([]byte, 0, snapshotHeaderBytes+entries*snapshotEntryBytes)
	b = binary.BigEndian.AppendUint16(b, snapshotVersion)
	b = binary.BigEndian.AppendUint32(b, 0)
	b = binary.BigEndian.AppendUint32(b, uint32(entries))
	for _, id := range slices.Sorted(maps.Keys(s.producers)) {
		b = s.producers[id].encode(b, id)
	}
	binary.BigEndian.PutUint32(b[snapshotCRCAt:], checksum.Of(b[snapshotCRCFrom:]))
	return Snapshot{Offset: at, Content: b}
}

func (e *entry) encode(b []byte, id ids.ProducerID) []byte {
	for i := int(e.kept) - 1; i > 0; i-- {
		b = e.encodeBatch(b, id, e.batches[(int(e.newest)+BatchesKept-i)%BatchesKept], ids.NoOffset)
	}
	last := batchInfo{lastSeq: record.NoSequence, lastOffset: ids.NoOffset}
	if e.kept > 0 {
		last = e.batches[e.newest]
	}
	last.timestamp = e.timestamp // the marker's timestamp, if a marker followed the batch
	return e.encodeBatch(b, id, last, e.txnFirst)
}

// encodeBatch appends the entry of one batch. Only a producer's last entry records an open
// transaction.
func (e *entry) encodeBatch(b []byte, id ids.ProducerID, last batchInfo, txnFirst ids.Offset) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(id))
	b = binary.BigEndian.AppendUint16(b, uint16(e.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(last.lastSeq))
	b = binary.BigEndian.AppendUint64(b, uint64(last.lastOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(last.offsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(last.timestamp))
	b = binary.BigEndian.AppendUint32(b, uint32(e.coordinatorEpoch))
	return binary.BigEndian.AppendUint64(b, uint64(txnFirst))
}

// Decode replaces the state with the content of a snapshot that was taken at an offset. After an
// error the state is unchanged. A snapshot does not say when its producers were last seen, so Expire
// would remove them.
func (s *State) Decode(content []byte, at ids.Offset) error {
	producers, err := decodeSnapshot(content)
	if err != nil {
		return fmt.Errorf("the producer snapshot at offset %d is damaged: %w", at, err)
	}
	s.install(producers, at)
	return nil
}

func (s *State) install(producers map[ids.ProducerID]*entry, at ids.Offset) {
	s.Reset(at)
	for id, e := range producers {
		if e.txnFirst >= 0 {
			s.txns = append(s.txns, unstableTxn{producerID: id, first: e.txnFirst, marker: ids.NoOffset})
		}
	}
	slices.SortFunc(s.txns, func(a, b unstableTxn) int { return cmp.Compare(a.first, b.first) })
	s.producers = producers
}

func decodeSnapshot(b []byte) (map[ids.ProducerID]*entry, error) {
	if len(b) < snapshotHeaderBytes {
		return nil, fmt.Errorf("it has %d bytes but its header needs %d", len(b), snapshotHeaderBytes)
	}
	if v := int16(binary.BigEndian.Uint16(b)); v != snapshotVersion {
		return nil, fmt.Errorf("its version is %d and this release supports only version %d", v, snapshotVersion)
	}
	if stored, computed := binary.BigEndian.Uint32(b[snapshotCRCAt:]), checksum.Of(b[snapshotCRCFrom:]); stored != computed {
		return nil, fmt.Errorf("its CRC is %08x and its content's is %08x", stored, computed)
	}
	count := int64(binary.BigEndian.Uint32(b[snapshotCRCFrom:]))
	b = b[snapshotHeaderBytes:]
	if count*snapshotEntryBytes != int64(len(b)) {
		return nil, fmt.Errorf("it says %d entries and has %d bytes for them, %d each", count, len(b), snapshotEntryBytes)
	}
	if count == 0 {
		return nil, nil
	}
	producers := make(map[ids.ProducerID]*entry, count)
	for ; len(b) > 0; b = b[snapshotEntryBytes:] {
		id, e, err := decodeEntry(b)
		if err != nil {
			return nil, err
		}
		if before := producers[id]; before == nil {
			producers[id] = e
		} else if !before.merge(e) {
			return nil, fmt.Errorf("it has entries of producer %d that do not follow one another", id)
		}
	}
	return producers, nil
}

// merge adds the next snapshot entry of the same producer, and reports whether that entry can
// follow the previous ones.
func (e *entry) merge(next *entry) bool {
	if e.epoch != next.epoch || e.txnFirst >= 0 || e.kept == 0 || e.kept == BatchesKept || next.kept == 0 {
		return false
	}
	span := next.batches[next.newest]
	if span.firstOffset() <= e.batches[e.newest].lastOffset {
		return false
	}
	e.add(span)
	e.timestamp = next.timestamp
	e.coordinatorEpoch = next.coordinatorEpoch
	e.txnFirst = next.txnFirst
	return true
}

func decodeEntry(b []byte) (ids.ProducerID, *entry, error) {
	id := ids.ProducerID(binary.BigEndian.Uint64(b))
	e := newEntry()
	e.epoch = ids.ProducerEpoch(binary.BigEndian.Uint16(b[8:]))
	last := batchInfo{
		lastSeq:     int32(binary.BigEndian.Uint32(b[10:])),
		lastOffset:  ids.Offset(binary.BigEndian.Uint64(b[14:])),
		offsetDelta: int32(binary.BigEndian.Uint32(b[22:])),
		timestamp:   int64(binary.BigEndian.Uint64(b[26:])),
	}
	e.timestamp = last.timestamp
	e.coordinatorEpoch = int32(binary.BigEndian.Uint32(b[34:]))
	e.txnFirst = max(ids.NoOffset, ids.Offset(binary.BigEndian.Uint64(b[38:])))
	if id < 0 || last.offsetDelta < 0 || last.lastOffset >= 0 && ids.Offset(last.offsetDelta) > last.lastOffset {
		return 0, nil, fmt.Errorf("producer %d with offset %d and %d offsets before it in its batch is invalid",
			id, last.lastOffset, last.offsetDelta)
	}
	if last.lastOffset >= 0 {
		e.add(last)
	}
	return id, e, nil
}
