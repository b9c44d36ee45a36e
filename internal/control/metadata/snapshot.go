package metadata

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// snapshotFormat is the first byte of every snapshot.
const snapshotFormat = 1

// An envelope of a snapshot is closed once it has so many records or bytes: both are far below what one may hold.
const (
	snapshotEnvelopeRecords = 1000
	snapshotEnvelopeBytes   = 1 << 20
)

// AppendSnapshot writes the whole image behind dst, as envelopes of its Records.
// Offset and Epoch are not in it: who keeps the snapshot knows them.
func (img *Image) AppendSnapshot(dst []byte) []byte {
	const partitionBytes, topicBytes = 96, 64 // typical, with three replicas
	dst = slices.Grow(dst, partitionBytes*img.PartitionCount()+topicBytes*img.TopicCount())
	return appendSnapshot(dst, img.Records())
}

func appendSnapshot(dst []byte, records iter.Seq[Record]) []byte {
	dst = append(dst, snapshotFormat)
	var envelope EnvelopeBuilder
	var encoded []byte
	flush := func() {
		encoded = envelope.AppendTo(encoded[:0])
		dst = binary.AppendUvarint(dst, uint64(len(encoded)))
		dst = append(dst, encoded...)
		envelope.Reset()
	}
	for rec := range records {
		envelope.Add([]Record{rec})
		if envelope.Count() >= snapshotEnvelopeRecords || envelope.SizeBytes() >= snapshotEnvelopeBytes {
			flush()
		}
	}
	if envelope.Count() > 0 {
		flush()
	}
	return dst
}

// ReadSnapshot makes the image that AppendSnapshot wrote, as of offset and epoch.
// Errors are ErrCorrupt, ErrNewer or ErrInconsistent.
func ReadSnapshot(b []byte, offset ids.Offset, epoch ids.LeaderEpoch) (*Image, error) {
	r := reader{b: b}
	if format := r.byte(); r.err == nil && format > snapshotFormat {
		return nil, newerError(fmt.Sprintf("snapshot format %d", format))
	} else if format < snapshotFormat {
		r.fail("snapshot format %d", format)
	}
	d := NewDelta(nil)
	for len(r.b) > 0 && r.err == nil {
		at := len(b) - len(r.b)
		envelope := r.bytes(r.uvarint())
		if r.err != nil {
			break
		}
		recs, err := ReadEnvelope(envelope)
		for i := 0; i < len(recs) && err == nil; i++ {
			err = d.Replay(recs[i])
		}
		if err != nil {
			return nil, fmt.Errorf("metadata snapshot of offset %d, envelope at byte %d: %w", offset, at, err)
		}
	}
	if r.err != nil {
		return nil, fmt.Errorf("metadata snapshot of offset %d: %w", offset, r.err)
	}
	return d.Apply(offset, epoch), nil
}
