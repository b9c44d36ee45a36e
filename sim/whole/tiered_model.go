package whole

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/storage/bucket"
)

// An era counts the unclean elections of a partition: it is odd while one may be under way. Within
// an even era the partition has one history, and loses nothing.
type era int64

// span is the time between a request and its response.
type span struct {
	began, ended time.Time
	first, last  era
}

// stable reports whether the span lies within one history.
func (s span) stable() bool { return s.first == s.last && s.first%2 == 0 }

// topicKind is what the operator does with a topic.
type topicKind int

const (
	kindPlain   topicKind = iota // nothing
	kindTrimmed                  // deletes records
	kindLate                     // turns tiering on when it has records
	kindToggled                  // pauses, disables and enables tiering
	kindReborn                   // deletes it, and creates another with its name
)

// tieredTopic is a topic of one partition, and what clients were told about it.
type tieredTopic struct {
	name      string
	kind      topicKind
	compacted bool
	retention time.Duration // 0 for none
	replicas  int16
	key       bucket.Partition

	era atomic.Int64
	// eraEpoch is the first leader epoch of the last even era. It is set before that era begins.
	eraEpoch atomic.Int32
	// contested is set while a leader of an earlier era may still acknowledge records.
	contested atomic.Bool
	// unsettled is set if a change of its configs has failed, and so may take effect after later ones.
	unsettled atomic.Bool
	// deleted is set before the deletion is requested.
	deleted atomic.Bool

	// These are guarded by model.mu.
	written []*written
	reads   []*reading
	// trimAsked and trimDone are the highest offsets of DeleteRecords requests and responses.
	trimAsked, trimDone int64
	// disabledUntil is when tiering was last turned on again after it had been turned off.
	disabledUntil time.Time
}

// alwaysTiered reports whether the topic has been attached since before its first record.
func (t *tieredTopic) alwaysTiered() bool { return t.kind != kindLate && t.kind != kindToggled }

func (t *tieredTopic) begin() span { return span{began: time.Now(), first: era(t.era.Load())} }

func (t *tieredTopic) end(s span) span {
	s.ended = time.Now()
	s.last = era(t.era.Load())
	return s
}

type txnOutcome int

const (
	txnAborted txnOutcome = iota // no commit was requested
	txnUnknown
	txnCommitted
)

// modelTxn is a transaction. Its outcome belongs to its writer until that has ended.
type modelTxn struct{ outcome txnOutcome }

// written is a record that was handed to a producer.
type written struct {
	topic     *tieredTopic
	number    int // its index in the topic's list
	writer    int
	txn       *modelTxn // nil outside transactions
	key       string
	value     []byte // nil for a tombstone
	timestamp int64
	span
	offset int64 // -1 unless it was acknowledged
}

func (r *written) String() string {
	return fmt.Sprintf("record %d (writer %d, key %s, tombstone %t, transaction %v, acknowledged at %d, eras %d to %d)",
		r.number, r.writer, r.key, r.value == nil, r.txn, r.offset, r.first, r.last)
}

// placed is a record at an offset.
type placed struct {
	offset int64
	*written
}

// A reading says that the offsets [from, to) have these records and no others.
type reading struct {
	span
	from, to  int64
	records   []placed
	committed bool  // read_committed
	since     int64 // if it is set, the reading covers only records with at least this timestamp
	found     bool  // the record at to is the first of those
	// node is the broker that has answered, in its leader epoch, or 0 for a reader of the bucket.
	node, epoch int32
	start       int64 // the log start offset
	final       bool  // nothing is written any more
}

func (r *reading) String() string {
	source := "the bucket"
	if r.node > 0 {
		source = fmt.Sprintf("node %d in epoch %d", r.node, r.epoch)
	}
	return fmt.Sprintf("the read of [%d, %d) from %s at %s (committed %t, since %d, start %d, era %d, final %t)",
		r.from, r.to, source, r.ended.UTC().Format("04:05.000"), r.committed, r.since, r.start, r.last, r.final)
}

// model holds what the clients of a tiered world were told.
type model struct {
	mu     sync.Mutex
	topics []*tieredTopic // deleted ones too
}

func (m *model) allTopics() []*tieredTopic {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.topics)
}

func (m *model) liveTopics() []*tieredTopic {
	return slices.DeleteFunc(m.allTopics(), func(t *tieredTopic) bool { return t.deleted.Load() })
}

func (m *model) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// newRecord draws the next record of a topic. Keys come from a window that moves on, so that the last
// value or tombstone of most keys stays the last. Timestamps are slightly out of order.
func (m *model) newRecord(t *tieredTopic, writer int, txn *modelTxn, rng *rand.Rand) (*written, *kgo.Record) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := &written{topic: t, number: len(t.written), writer: writer, txn: txn, span: t.begin(), offset: -1}
	if t.contested.Load() {
		r.first = (r.first - 1) | 1
	}
	r.key = fmt.Sprint(r.number/6 + rng.IntN(8))
	r.timestamp = r.began.UnixMilli() - rng.Int64N(500)
	if !t.compacted || rng.IntN(3) > 0 {
		r.value = bytes.Repeat(fmt.Append(nil, t.name, r.number), 1+rng.IntN(12))
	}
	t.written = append(t.written, r)
	return r, &kgo.Record{
		Topic:     t.name,
		Key:       []byte(r.key),
		Value:     r.value,
		Timestamp: time.UnixMilli(r.timestamp),
		Headers:   []kgo.RecordHeader{{Key: "number", Value: binary.AppendUvarint(nil, uint64(r.number))}},
	}
}

func (m *model) acknowledged(r *written, offset int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r.span = r.topic.end(r.span)
	r.offset = offset
}

// addReading adds a reading with its records. It fails if they are out of order, or were not written.
func (m *model) addReading(t *tieredTopic, read *reading, records []*kgo.Record) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := read.from
	for _, got := range records {
		r := t.identify(got)
		if r == nil || got.Offset < next {
			return fmt.Errorf("%s: %v has a record at offset %d that is out of order or was never written: key %q, value %q",
				t.name, read, got.Offset, got.Key, got.Value)
		}
		next = got.Offset + 1
		read.records = append(read.records, placed{offset: got.Offset, written: r})
	}
	t.reads = append(t.reads, read)
	return nil
}

// identify returns the record that was read, or nil if none was written with that content.
func (t *tieredTopic) identify(got *kgo.Record) *written {
	if len(got.Headers) != 1 {
		return nil
	}
	number, _ := binary.Uvarint(got.Headers[0].Value)
	if number >= uint64(len(t.written)) {
		return nil
	}
	r := t.written[number]
	if r.key != string(got.Key) || !bytes.Equal(r.value, got.Value) || r.timestamp != got.Timestamp.UnixMilli() {
		return nil
	}
	return r
}
