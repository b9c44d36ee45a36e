package pair

import (
	"bytes"
	"iter"
	"slices"

	"github.com/moldau/moldau/internal/kafka/record"
)

// SameHeader reports whether two batches have the same bytes at the same offsets, as far as their headers
// show it. Their leader epochs are each cluster's own.
func SameHeader(a, b record.Header) bool {
	a.LeaderEpoch = b.LeaderEpoch
	return a == b
}

// SameOrigin reports whether two batches began as the same one. Compaction may have removed other records
// from each. They are decompressed only if their bytes differ.
func SameOrigin(a, b record.Batch) (bool, error) {
	if SameHeader(a.Header(), b.Header()) {
		return true, nil
	}
	if a.BaseOffset() != b.BaseOffset() || a.LastOffsetDelta() != b.LastOffsetDelta() || a.ProducerID() != b.ProducerID() ||
		a.ProducerEpoch() != b.ProducerEpoch() || a.BaseSequence() != b.BaseSequence() || a.Attributes().Control() != b.Attributes().Control() {
		return false, nil
	}
	next, stop := iter.Pull2(b.Records())
	defer stop()
	theirs, theirErr, more := next()
	for ours, err := range a.Records() {
		if err != nil {
			return false, err
		}
		for more && theirErr == nil && theirs.Offset < ours.Offset {
			theirs, theirErr, more = next()
		}
		if !more || theirErr != nil {
			break
		}
		if theirs.Offset == ours.Offset && !SameRecord(&ours, &theirs) {
			return false, nil
		}
	}
	return theirErr == nil, theirErr
}

// SameRecord compares the timestamps, keys, values and headers of two records. Null is not empty.
func SameRecord(a, b *record.Record) bool {
	sameHeader := func(x, y record.RecordHeader) bool { return x.Key == y.Key && sameBytes(x.Value, y.Value) }
	return a.Timestamp == b.Timestamp && sameBytes(a.Key, b.Key) && sameBytes(a.Value, b.Value) &&
		slices.EqualFunc(slices.Collect(a.Headers()), slices.Collect(b.Headers()), sameHeader)
}

func sameBytes(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
