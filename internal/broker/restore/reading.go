package restore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
)

const (
	// keptBytes bounds the tails that stay in memory from reading to writing. The others are fetched twice.
	keptBytes = 256 << 20
	// listingsMax is the number of topics whose listings are in memory at a time.
	listingsMax = 32
	// purged is the omission of a topic whose records were erased after the point.
	purged bucket.Omission = "purged"
	// excluded is that of a topic which the operator has given up.
	excluded bucket.Omission = "excluded"
)

// A topic is a topic of a restore point.
type topic struct {
	bucket.PointTopic
	parts []*part
	// uploaded is set if parts have what tiered storage has uploaded, because the point omits the topic.
	uploaded bool
	as       destination // set by configure
}

func newTopic(source *bucket.Bucket, t bucket.PointTopic) *topic {
	made := &topic{PointTopic: t}
	for _, at := range t.Partitions {
		made.addPart(source, at)
	}
	if t.Omitted != "" {
		made.omit(t.Omitted)
	}
	return made
}

func (t *topic) addPart(source *bucket.Bucket, at bucket.PointPartition) {
	if at.Start == at.End {
		at.Tail = nil
	}
	key := bucket.Partition{Topic: t.ID, Number: int32(len(t.parts))}
	t.parts = append(t.parts, &part{PointPartition: at, source: source, topic: t, key: key, pieces: make([][]byte, len(at.Tail))})
}

func (t *topic) omit(reason bucket.Omission) {
	t.Omitted = reason
	for _, p := range t.parts {
		p.empty()
	}
}

// startsOver reports whether the topic gets a new id, and so keeps nothing but its name, configs and end offsets.
func (t *topic) startsOver() bool { return t.Omitted == purged || t.Omitted == excluded }

func (t *topic) bytes() (bytes int64) {
	for _, p := range t.parts {
		bytes += p.bytes
	}
	return bytes
}

// hasSecrets reports whether the topic is known to have objects in the area Secrets.
func (t *topic) hasSecrets() bool {
	return slices.ContainsFunc(t.parts, func(p *part) bool {
		return p.Area == bucket.Secrets || slices.ContainsFunc(p.segments, func(s bucket.Segment) bool { return s.Source.Area == bucket.Secrets })
	})
}

func isCoordinatorTopic(name string) bool {
	return name == config.OffsetsTopic || name == config.TransactionsTopic || name == share.Topic
}

// A reading finds out what some topics of a restore point consist of. It changes nothing in the bucket.
type reading struct {
	source *bucket.Bucket
	point  *bucket.Point
	topics []*topic
	// txns is __transaction_state, or nil if the point lacks it. Unless it is among topics, it is read
	// only if a transaction is open.
	txns *topic
}

// newReading returns a reading of the topics that wanted accepts. It omits those that have been purged,
// and those with secrets unless withSecrets is set.
func newReading(source *bucket.Bucket, point *bucket.Point, isPurged func(ids.TopicID) bool, withSecrets bool, wanted func(name string) bool) *reading {
	r := &reading{source: source, point: point}
	for _, listed := range point.Topics {
		t := newTopic(source, listed)
		if isPurged(t.ID) {
			t.omit(purged)
		} else if !withSecrets && t.hasSecrets() {
			t.omit(bucket.NoKey)
		}
		if t.Name == config.TransactionsTopic {
			r.txns = t
		}
		if wanted(t.Name) {
			r.topics = append(r.topics, t)
		}
	}
	return r
}

func (r *reading) parts() (parts []*part) {
	for _, t := range r.topics {
		parts = append(parts, t.parts...)
	}
	return parts
}

// topic returns nil if there is none of that name.
func (r *reading) topic(name string) *topic {
	if i := slices.IndexFunc(r.topics, func(t *topic) bool { return t.Name == name }); i >= 0 {
		return r.topics[i]
	}
	return nil
}

// prepare does all the reading that writing the topics needs, and fails if any has a problem. progress may be nil.
func (r *reading) prepare(ctx context.Context, progress func(done, total int)) error {
	room := int64(keptBytes)
	for _, p := range r.parts() {
		room -= p.tailBytes()
		p.kept = room >= 0
	}
	count := newCounter(len(r.parts()), progress)
	err := forEach(ctx, r.parts(), func(ctx context.Context, p *part) error {
		defer count.add(1)
		return p.scan(ctx)
	})
	if err == nil {
		err = inParallel(ctx, semaphore.NewWeighted(listingsMax), r.topics, r.checkListed)
	}
	if err == nil {
		err = r.endTransactions(ctx)
	}
	if err != nil {
		return err
	}
	return r.problem()
}

// checkListed gives a problem to the partitions that lack the object of a segment.
func (r *reading) checkListed(ctx context.Context, t *topic) error {
	inventory := r.source.Inventory()
	for _, p := range t.parts {
		for i := 0; i < len(p.segments) && p.problem == nil; i++ {
			if err := p.note(inventory.Check(ctx, p.key, p.segments[i])); err != nil {
				return err
			}
		}
	}
	return nil
}

// problem returns the first problem of a partition, or nil.
func (r *reading) problem() error {
	failed := slices.DeleteFunc(r.parts(), func(p *part) bool { return p.problem == nil })
	switch len(failed) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%s cannot be restored: %w", pointName(r.point.PointID), failed[0].problem)
	}
	return fmt.Errorf("%s cannot be restored: %w (moldau backup verify lists the problems of %s)",
		pointName(r.point.PointID), failed[0].problem, prose.Count(len(failed), "partition"))
}

// A counter reports the progress of several goroutines, one call at a time.
type counter[N int | int64] struct {
	report func(done, total N) // may be nil
	total  N

	mu   sync.Mutex // held during report
	done N
}

func newCounter[N int | int64](total N, report func(done, total N)) *counter[N] {
	return &counter[N]{report: report, total: total}
}

func (c *counter[N]) add(n N) {
	if c.report == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.done += n
	c.report(c.done, c.total)
}
