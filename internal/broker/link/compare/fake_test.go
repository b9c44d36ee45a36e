package compare

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// fakeLog responds with one batch to each fetch.
type fakeLog struct {
	batches            []record.Batch
	aborted            map[ids.Offset]bool // by base offset
	start, stable, end ids.Offset

	fetches int
	// before, unless it is nil, is called before each fetch, and may fail it.
	before func(from ids.Offset) error
}

// parse returns a log with a batch for each word. A batch has records with commas between them: "k=v", "k=" for a
// tombstone, and "-" for one that was removed. Its prefix is "+" in a committed transaction, "!" in an aborted one,
// and "?" in an open one. "commit" and "abort" are markers.
func parse(t *testing.T, text string) *fakeLog {
	t.Helper()
	l := &fakeLog{aborted: make(map[ids.Offset]bool), stable: -1}
	for word := range strings.FieldsSeq(text) {
		if word == "commit" || word == "abort" {
			b := record.EndTxnMarker{Commit: word == "commit"}.Build(1)
			b.SetBaseOffset(l.end)
			l.batches = append(l.batches, b)
			l.end++
			continue
		}
		if word[0] == '?' && l.stable < 0 {
			l.stable = l.end
		}
		l.aborted[l.end] = word[0] == '!'
		l.add(t, word)
	}
	if l.stable < 0 {
		l.stable = l.end
	}
	return l
}

func (l *fakeLog) add(t *testing.T, word string) {
	built := record.NewBuilder()
	built.BaseOffset = l.end
	if strings.ContainsAny(word[:1], "+!?") {
		built.Transactional = true
		built.ProducerID = 0
		built.ProducerEpoch = 0
		built.BaseSequence = 0
		word = word[1:]
	}
	for text := range strings.SplitSeq(word, ",") {
		if key, value, ok := strings.Cut(text, "="); ok {
			built.AppendAt(int32(l.end-built.BaseOffset), 1, append([]byte(nil), key...), append([]byte(nil), value...))
		}
		l.end++
	}
	if built.Count() == 0 {
		return
	}
	b, err := built.Build(record.None)
	if err != nil {
		t.Fatal(err)
	}
	l.batches = append(l.batches, b)
}

func (l *fakeLog) fetch(_ context.Context, from ids.Offset, committed bool, _ int32) (*kclient.Fetched, error) {
	l.fetches++
	if l.before != nil {
		if err := l.before(from); err != nil {
			return nil, err
		}
	}
	if from < l.start {
		return nil, &kclient.GapError{From: int64(from), To: int64(l.start)}
	}
	resp := &kmsg.FetchResponseTopicPartition{HighWatermark: int64(l.end), LastStableOffset: int64(l.stable)}
	for _, b := range l.batches {
		if b.NextOffset() <= from {
			continue
		}
		if !committed || b.BaseOffset() < l.stable {
			resp.RecordBatches = b
		}
		if l.aborted[b.BaseOffset()] {
			resp.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{FirstOffset: int64(b.BaseOffset())}}
		}
		break
	}
	return kclient.Split(resp, committed, true), nil
}

func (l *fakeLog) offset(_ context.Context, bound pair.Bound) (ids.Offset, error) {
	return map[pair.Bound]ids.Offset{pair.Start: l.start, pair.StableEnd: l.stable, pair.End: l.end}[bound], nil
}

func partitionOf(source, target *fakeLog) *Partition {
	return &Partition{source: &side{log: source, where: "on the source"}, target: &side{log: target, where: "here"}}
}
