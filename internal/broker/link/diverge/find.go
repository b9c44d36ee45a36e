package diverge

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// The logs are compared backwards in windows, which grow between these numbers of offsets.
	windowMin = 64
	windowMax = 1 << 18
	// fetchTimeout outlasts a change of leader.
	fetchTimeout = 30 * time.Second
)

// Log is one partition on one side.
type Log struct {
	Client    *kgo.Client
	Topic     string
	TopicID   ids.TopicID
	Partition int32
	Start     ids.Offset
}

// walk calls each for the records from one offset up to another. Without committed it includes markers.
func (l Log) walk(ctx context.Context, from, to ids.Offset, committed bool, each func(record.Batch, *record.Record) error) error {
	reader := kclient.Reader{
		Client:    l.Client,
		Topic:     l.Topic,
		TopicID:   l.TopicID,
		Partition: l.Partition,
		Committed: committed,
		Markers:   !committed,
		Timeout:   fetchTimeout,
	}
	return reader.Walk(ctx, int64(from), int64(to), each)
}

// Find returns the first offset at which two logs differ, or copied if they agree below that. Both must reach
// copied. They usually agree up to there, unless one has lost its end since it was copied.
func Find(ctx context.Context, ours, theirs Log, copied ids.Offset) (ids.Offset, error) {
	diverges := copied
	lowest := max(ours.Start, theirs.Start)
	for to, size := copied, ids.Offset(windowMin); to > lowest; size = min(8*size, windowMax) {
		from := max(lowest, to-size)
		differs, agreed, err := compare(ctx, ours, theirs, from, to)
		if err != nil {
			return 0, err
		}
		diverges = min(diverges, differs)
		if agreed {
			break
		}
		to = from
	}
	return diverges, nil
}

// noDifference is above every offset.
const noDifference ids.Offset = 1<<63 - 1

// compare returns the first offset of a window at which both logs have a record, and not the same one. agreed is
// set if they have the same record at an earlier offset. Compaction may have removed others from either.
func compare(ctx context.Context, ours, theirs Log, from, to ids.Offset) (differs ids.Offset, agreed bool, err error) {
	seed := maphash.MakeSeed()
	sums := make(map[ids.Offset]uint64)
	err = ours.walk(ctx, from, to, false, func(b record.Batch, r *record.Record) error {
		sums[r.Offset] = sum(seed, b, r)
		return nil
	})
	if err != nil {
		return 0, false, err
	}
	differs = noDifference
	err = theirs.walk(ctx, from, to, false, func(b record.Batch, r *record.Record) error {
		switch our, ok := sums[r.Offset]; {
		case !ok || r.Offset > differs:
		case our == sum(seed, b, r):
			agreed = true
		default:
			differs = r.Offset
		}
		return nil
	})
	if err != nil {
		return 0, false, fmt.Errorf("on the source: %w", err)
	}
	return differs, agreed, nil
}

// sum hashes a record with what compaction keeps of its batch.
func sum(seed maphash.Seed, b record.Batch, r *record.Record) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	maphash.WriteComparable(&h, [...]int64{int64(b.BaseOffset()), int64(b.LastOffset()), int64(b.ProducerID()), int64(b.BaseSequence()), r.Timestamp})
	field := func(p []byte) {
		maphash.WriteComparable(&h, len(p))
		maphash.WriteComparable(&h, p == nil)
		h.Write(p)
	}
	field(r.Key)
	field(r.Value)
	for header := range r.Headers() {
		maphash.WriteComparable(&h, header.Key)
		field(header.Value)
	}
	return h.Sum64()
}

var errPastMarkers = errors.New("past the markers of the failover")

// Ends reports whether a log has a marker for each of the producers, at or after from and no later than the
// markers that a failover has written at copied. end is the log's end.
func (l Log) Ends(ctx context.Context, producers []ids.ProducerID, from, copied, end ids.Offset) (bool, error) {
	open := slices.Clone(producers)
	err := l.walk(ctx, max(from, l.Start), end, false, func(b record.Batch, r *record.Record) error {
		if b.Attributes().Control() {
			open = slices.DeleteFunc(open, func(id ids.ProducerID) bool { return id == b.ProducerID() })
		}
		if len(open) == 0 || r.Offset >= copied && !b.Attributes().Control() {
			return errPastMarkers
		}
		return nil
	})
	if err != nil && !errors.Is(err, errPastMarkers) {
		return false, fmt.Errorf("on the source: %w", err)
	}
	return len(open) == 0, nil
}
