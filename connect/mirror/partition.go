package mirror

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

// A partition is a source partition that a task mirrors.
type partition struct {
	topic                 topic // its number of partitions is not kept up to date
	number                int32
	positionKey, indexKey map[string]any

	// These belong to Poll.
	position position
	reading  bool // false while the source does not list the topic

	// mu guards the rest, which receipts, Poll and the group syncer share.
	mu      sync.Mutex
	saved   savedIndex
	unsaved bool      // the index has changed since it was last put into a batch
	savedAt time.Time // zero until then
}

// newPartition resumes a partition from what is stored.
func newPartition(cfg *config, t topic, number int32, from stored, logger *slog.Logger) (*partition, error) {
	key := storedKey{TopicPartition: connect.TopicPartition{Topic: t.name, Partition: number}, cluster: cfg.sourceAlias}
	p := &partition{topic: t, number: number, positionKey: key.encode(), position: from.position, saved: from.saved}
	key.isIndex = true
	p.indexKey = key.encode()
	if differ(p.position.topicID, t.id) {
		return nil, p.lost("the topic was deleted and created again")
	}
	if differ(p.saved.targetID, t.targetID) {
		logger.Error("the target topic was created again; to copy the earlier records again, reset the connector's offsets", "topic", t.target, "partition", number)
		p.saved.index = nil
	}
	if differ(p.saved.sourceID, t.id) {
		p.saved.index = nil
	}
	p.bridge()
	p.saved.truncate(p.position.next)
	p.position.topicID, p.position.records = t.id, max(0, p.position.records)
	if !cfg.lossless {
		p.position.records = -1
	}
	p.saved.sourceID, p.saved.targetID, p.saved.records = t.id, t.targetID, p.position.records
	// What is stored no longer fits the count, so it is replaced with the first batch.
	p.unsaved = len(from.saved.index) > 0
	return p, nil
}

// differ reports whether two topic IDs are known and different.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// bridge extends the index to the position. The index is stored later than the position, because
// target offsets are known only once a batch is stored; but the number of records in between is
// known, and they follow the last one of the index.
func (p *partition) bridge() {
	if len(p.saved.index) == 0 || p.saved.records < 0 {
		return
	}
	last, count := p.saved.index[len(p.saved.index)-1], p.position.records-p.saved.records
	if count > 0 && count <= p.position.next-last.sourceEnd {
		p.saved.add(span{last.sourceEnd, p.position.next, last.targetEnd, last.targetEnd + count, count})
	}
}

func (p *partition) start() kgo.Offset {
	if p.position.next < 0 {
		return kgo.NewOffset().AtStart()
	}
	return kgo.NewOffset().At(p.position.next).WithEpoch(p.position.epoch)
}

// lost returns the error for a source that no longer has what follows the position.
func (p *partition) lost(cause string) error {
	return fmt.Errorf("partition %d of source topic %q cannot be resumed at offset %d: %s; to go on with the records that it has now, "+
		"stop the connector and set the partition's offset to -1, or add the topic to topics.exclude", p.number, p.topic.name, max(0, p.position.next), cause)
}

// checkContinuity catches a client that has moved an offset which was out of range into the log,
// as it does without an error for a partition whose leader it did not know at first.
func (p *partition) checkContinuity(first, logStart int64) error {
	switch next := p.position.next; {
	case next >= 0 && first < next:
		return p.lost("the log ends before that")
	case next >= 0 && first > next && logStart > next:
		return p.lost(fmt.Sprintf("the records before offset %d were deleted before they were mirrored", logStart))
	}
	return nil
}

// A run is a sequence of records in a batch that have consecutive source offsets.
type run struct {
	source int64
	count  int
}

// receive adds the target offsets of some runs to the index. records is the position's after them.
func (p *partition) receive(runs []run, targets []int64, records int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range runs {
		for i := 0; i < r.count; {
			n := 1
			if targets[i] >= 0 {
				for i+n < r.count && targets[i+n] == targets[i]+int64(n) {
					n++
				}
				source, count := r.source+int64(i), int64(n)
				p.saved.add(span{source, source + count, targets[i], targets[i] + count, count})
			}
			i += n
		}
		targets = targets[r.count:]
	}
	p.saved.records, p.unsaved = records, true
}

// save appends the index to offsets, if it has changed and was last saved before a time.
func (p *partition) save(offsets []connect.SourceOffset, before time.Time) []connect.SourceOffset {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.unsaved || p.savedAt.After(before) {
		return offsets
	}
	p.unsaved, p.savedAt = false, time.Now()
	return append(offsets, connect.SourceOffset{Partition: p.indexKey, Offset: p.saved.encode()})
}

// translate is index.translate for a target whose log begins at targetStart.
func (p *partition) translate(offset, targetStart int64) (int64, *span) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.saved.expire(targetStart)
	target, inexact := p.saved.translate(offset)
	return max(target, targetStart), inexact
}
