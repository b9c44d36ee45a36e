package copier

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// topicIDsSince is the first version of Fetch that names topics by their ids.
const topicIDsSince = 13

// applyResponse applies a response to every part of the fetch, and returns the size of its batches.
func (l *lane) applyResponse(resp *kmsg.FetchResponse, sent time.Time) (received int) {
	answers := make(map[sessionKey]*kmsg.FetchResponseTopicPartition)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			answers[sessionKey{topic: t.Topic, topicID: t.TopicID, partition: t.Partitions[j].Partition}] = &t.Partitions[j]
			received += len(t.Partitions[j].RecordBatches)
		}
	}
	var outOfRange []*fetched
	doubts := make(map[Key]ids.Offset)
	for i := range l.fetched {
		f := &l.fetched[i]
		key := f.sessionKey()
		if resp.Version >= topicIDsSince {
			key.topic = ""
		} else {
			key.topicID = [16]byte{}
		}
		switch err := l.applyPart(f, answers[key], sent); {
		case err == nil:
		case errors.Is(err, errOutOfRange), errors.Is(err, kerr.OffsetOutOfRange):
			outOfRange = append(outOfRange, f)
		case errors.Is(err, errDoubt):
			doubts[f.part.key] = ids.Offset(answers[key].HighWatermark)
		case errors.Is(err, partition.ErrNotCopying):
			f.part.backOff(f)
		default:
			l.failPart(f, err)
		}
	}
	l.fitRanges(outOfRange)
	l.recordDoubts(doubts)
	return received
}

func (l *lane) applyPart(f *fetched, answer *kmsg.FetchResponseTopicPartition, sent time.Time) error {
	if answer != nil && answer.ErrorCode != 0 {
		l.copier.wakeRouter()
		return pair.ExplainTopicError(answer.ErrorCode, "Read")
	}
	appended, err := f.part.apply(f, answer, sent, l.copier.cfg.Remote)
	l.copier.bytes.Add(int64(appended))
	return err
}

func (l *lane) failPart(f *fetched, problem error) {
	f.part.backOff(f)
	l.copier.fail(f.part, problem)
}

// fitRanges asks the source where its logs begin and end. A leader that has just been elected withholds the
// end until it is no lower than its predecessor's.
func (l *lane) fitRanges(parts []*fetched) {
	if len(parts) == 0 {
		return
	}
	var partitions []ids.TopicPartition
	for _, f := range parts {
		partitions = append(partitions, f.part.source())
	}
	starts := pair.ListOffsets(l.ctx, l.client, partitions, pair.Start)
	ends := pair.ListOffsets(l.ctx, l.client, partitions, pair.End)
	for _, f := range parts {
		start, end := starts[f.part.source()], ends[f.part.source()]
		err := cmp.Or(start.Err, end.Err)
		if err == nil {
			err = f.part.fitRange(f, start.Offset, end.Offset)
		}
		if err != nil {
			l.failPart(f, err)
		}
	}
}

// recordDoubts commits that partitions must be compared with the source up to the given offsets. The next
// fetch gets the same batches again, and may then append them.
func (l *lane) recordDoubts(doubts map[Key]ids.Offset) {
	topics := make(map[ids.TopicID]bool)
	for key := range doubts {
		topics[key.Topic] = true
	}
	err := l.copier.pair.Update(l.ctx, slices.Collect(maps.Keys(topics)), func(t *metadata.Topic, next *metadata.LinkedTopic) (changed bool) {
		for i := range next.Partitions {
			if to := doubts[Key{Topic: t.ID, Partition: int32(i)}]; to > next.Partitions[i].Doubted {
				next.Partitions[i].Doubted = to
				changed = true
			}
		}
		return changed && next.State.Copies()
	})
	if err == nil {
		return
	}
	for i := range l.fetched {
		if _, ok := doubts[l.fetched[i].part.key]; ok {
			l.failPart(&l.fetched[i], fmt.Errorf("%w, and the controller has not recorded that: %w", errDoubt, err))
		}
	}
}
