package whole

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/storage/bucket"
)

// backupTopic is a topic of a site. It has no retention.
type backupTopic struct {
	name              string
	partitions        int32
	replicas          int16
	tiered, compacted bool
	encrypted         bool
	segmentBytes      int
}

var (
	// Transfers move money between the accounts of two topics, and leave a note in a table.
	accountsTopic    = &backupTopic{name: "accounts", partitions: 2, replicas: 3, segmentBytes: 2500}
	savingsTopic     = &backupTopic{name: "savings", partitions: 1, replicas: 3, tiered: true, segmentBytes: 1200}
	tableTopic       = &backupTopic{name: "table", partitions: 1, replicas: 3, compacted: true, encrypted: true, segmentBytes: 1200}
	tieredTableTopic = &backupTopic{name: "tiered-table", partitions: 1, replicas: 3, tiered: true, compacted: true, segmentBytes: 1200}
	// eventsTopic is the input of the copiers. With two replicas, a write need not wait for the far node.
	eventsTopic = &backupTopic{name: "events", partitions: 3, replicas: 2, segmentBytes: 2500}
	// bulkTopic is empty, or so large that a restore does not download it unless it is told to.
	bulkTopic  = &backupTopic{name: "bulk", partitions: 1, replicas: 2, segmentBytes: 4 * bulkRecordBytes}
	exactTopic = &backupTopic{name: "exact", partitions: 1, replicas: 3, tiered: true, segmentBytes: 2500}
	looseTopic = &backupTopic{name: "loose", partitions: 1, replicas: 2, segmentBytes: 2500}

	backupTopics = []*backupTopic{accountsTopic, savingsTopic, tableTopic, tieredTableTopic, eventsTopic, bulkTopic, exactTopic, looseTopic}
)

func (t *backupTopic) configs() map[string]*string {
	configs := map[string]*string{}
	set := func(name string, value any) { configs[name] = new(fmt.Sprint(value)) }
	set("internal.segment.bytes", t.segmentBytes)
	set("segment.index.bytes", 1024)
	set("file.delete.delay.ms", 1000)
	set("min.insync.replicas", max(1, t.replicas-1))
	set("backup.encrypt", t.encrypted)
	if t.tiered {
		set("remote.storage.enable", true)
		set("local.retention.ms", 2000)
	}
	if t.compacted {
		set("cleanup.policy", "compact")
		set("min.cleanable.dirty.ratio", 0.01)
	}
	return configs
}

// A partitionName is the same at every site.
type partitionName struct {
	topic  string
	number int32
}

func (p partitionName) String() string { return fmt.Sprintf("%s-%d", p.topic, p.number) }

// An address is where a record is.
type address struct {
	partitionName
	offset int64
}

func (a address) String() string { return fmt.Sprintf("offset %d of %v", a.offset, a.partitionName) }

func addressOf(r *kgo.Record) address {
	return address{partitionName: partitionName{topic: r.Topic, number: r.Partition}, offset: r.Offset}
}

// An entry is a record that was handed to a producer. Its value begins with its index in the journal.
type entry struct {
	topic   *backupTopic
	at      address // the offset is -1 until it is known
	key     string
	value   []byte
	padding int
	txn     *journalTxn // nil outside transactions
	term    int         // in a world of links
	amount  int         // of a transfer
	copyOf  address     // in the output of a copier
	sent    time.Time
	acked   time.Time // zero if it was not
	// gone is set if the restore of this site has left it out.
	gone bool
}

func (e *entry) String() string {
	return fmt.Sprintf("record %.8s (acknowledged at %v)", e.value, e.at)
}

// journalTxn belongs to its writer until that has ended.
type journalTxn struct {
	outcome   txnOutcome
	committed time.Time
}

func (t *journalTxn) commit() {
	t.outcome = txnCommitted
	t.committed = time.Now()
}

// A position is an offset of the input that a group was told it has committed.
type position struct {
	group string
	next  address
	acked time.Time
}

// A promise is the response to backup now: that point has all that was acknowledged before the request.
type promise struct {
	requested, returned time.Time
	point               bucket.PointID
}

// A journal is what a site has inherited, and what its clients were told. It is read once they have ended.
type journal struct {
	mu        sync.Mutex
	entries   []*entry
	positions []position
	promises  []promise
	users     []*user
}

func (j *journal) update(change func()) {
	j.mu.Lock()
	defer j.mu.Unlock()
	change()
}

// add completes an entry, and returns its record.
func (j *journal) add(e *entry, partition int32) *kgo.Record {
	j.mu.Lock()
	defer j.mu.Unlock()
	e.at = address{partitionName: partitionName{topic: e.topic.name, number: partition}, offset: -1}
	e.value = append(fmt.Appendf(nil, "%08d", len(j.entries)), make([]byte, e.padding)...)
	e.sent = time.Now()
	j.entries = append(j.entries, e)
	return &kgo.Record{Topic: e.topic.name, Partition: partition, Key: []byte(e.key), Value: e.value}
}

// promised returns the time before which everything that was acknowledged must be in a point.
func (j *journal) promised(point bucket.PointID) (before time.Time) {
	for _, p := range j.promises {
		if p.point.TimeMs <= point.TimeMs && p.requested.After(before) {
			before = p.requested
		}
	}
	return before
}

// follows reports whether a point is known to have been complete before a time.
func (j *journal) follows(at time.Time, point bucket.PointID) bool {
	return slices.ContainsFunc(j.promises, func(p promise) bool { return p.point.TimeMs >= point.TimeMs && p.returned.Before(at) })
}

// inherit returns the journal of a site that was restored with the given contents. All of them are
// promised for each of its points.
func (j *journal) inherit(c *contents) *journal {
	next := &journal{promises: []promise{{requested: time.Now()}}}
	past := time.Now().Add(-time.Nanosecond)
	txns := map[*journalTxn]*journalTxn{}
	for _, old := range j.entries {
		e := *old
		offset, stored := c.stored[old]
		e.at.offset = offset
		e.gone = !stored
		e.sent = past
		e.acked = past
		if old.txn != nil && txns[old.txn] == nil {
			txns[old.txn] = &journalTxn{outcome: txnAborted}
			if c.committed[old.txn] {
				txns[old.txn] = &journalTxn{outcome: txnCommitted, committed: past}
			}
		}
		e.txn = txns[old.txn]
		next.entries = append(next.entries, &e)
	}
	for group, positions := range c.positions {
		for p, offset := range positions {
			next.positions = append(next.positions, position{group: group, next: address{partitionName: p, offset: offset}, acked: past})
		}
	}
	return next
}
