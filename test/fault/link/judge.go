//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// stoppedSilence ends the read of a stopped topic, whose last offsets the target's cleaner may have removed.
const stoppedSilence = 15 * time.Second

func (s *stage) judgeAll(ctx context.Context) error {
	var errs []error
	for _, t := range topics {
		if err := s.judge(ctx, t); err != nil {
			errs = append(errs, fmt.Errorf("topic %s: %w", t.name, err))
		}
	}
	return errors.Join(errs...)
}

func (s *stage) judge(ctx context.Context, t topic) error {
	status, err := s.awaitCopied(ctx, t.name)
	if err != nil {
		return err
	}
	source, err := s.source.read(ctx, t.name, patience)
	if err != nil {
		return err
	}
	if status.State == linkapi.Stopped {
		return s.judgeStopped(ctx, t, status, source)
	}
	target, err := s.target.read(ctx, t.name, patience)
	if err != nil {
		return err
	}
	for p := range source {
		if err := t.compareViews(source[p], target[p]); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
	}
	say("%s is equal: the source has %+v, the target %+v", t.name, count(source), count(target))
	return t.checkExercised(source, s.duration)
}

// judgeStopped wants the cause to be real, and what both sides have to be equal.
func (s *stage) judgeStopped(ctx context.Context, t topic, status linkapi.TopicStatus, source []view) error {
	if err := t.checkStop(status); err != nil {
		return err
	}
	target, err := s.target.read(ctx, t.name, stoppedSilence)
	if err != nil && (target == nil || !errors.Is(err, context.DeadlineExceeded)) {
		return err
	}
	always := func(*kgo.Record) bool { return true }
	lost := 0
	for p := range target {
		if err := compareRecords(source[p][uncommitted], target[p][uncommitted], always, always); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
		lost += s.deletions.lostIn(partitionID{topic: t.name, partition: int32(p)}, target[p][uncommitted])
	}
	// No producer learns the offset of a marker, so a lost one cannot be confirmed.
	if lost == 0 && (t.noTransactions || !strings.Contains(status.Problem, "transaction")) {
		return fmt.Errorf("it has stopped although it has lost no tombstone: %s", status.Problem)
	}
	say("%s has lost %d tombstones, and has stopped: %s", t.name, lost, status.Problem)
	return nil
}

// lostIn counts the tombstones that a copy has passed over although it has an older record of their key.
func (d *deletions) lostIn(id partitionID, copied []*kgo.Record) (lost int) {
	d.Lock()
	defer d.Unlock()
	last := view{committed: copied}.table()
	for _, tombstone := range d.all {
		kept := last[string(tombstone.Key)]
		if tombstone.Topic == id.topic && tombstone.Partition == id.partition && kept != nil &&
			kept.Offset < tombstone.Offset && tombstone.Offset < copied[len(copied)-1].Offset {
			lost++
		}
	}
	return lost
}

// tally says what a topic has.
type tally struct{ records, aborted, tombstones, codecs int }

func count(views []view) (t tally) {
	codecs := make(map[uint8]bool)
	for _, v := range views {
		t.records += len(v[uncommitted])
		t.aborted += len(v[uncommitted]) - len(v[committed])
		for _, r := range v[uncommitted] {
			codecs[r.Attrs.CompressionType()] = true
			if r.Value == nil {
				t.tombstones++
			}
		}
	}
	t.codecs = len(codecs)
	return t
}

// checkExercised fails if the run has not done to the source's topic what it is meant to.
func (t topic) checkExercised(source []view, duration time.Duration) error {
	found := count(source)
	first := source[0][uncommitted]
	switch {
	case t.name == orders.name && (found.aborted == 0 || found.codecs < len(codecs)):
		return fmt.Errorf("the load has written only %+v", found)
	case t.compacted && int64(2*len(first)) > first[len(first)-1].Offset:
		return errors.New("the source has cleaned less than half of its first partition")
	case t.name == expiring.name && first[0].Offset == 0:
		return errors.New("no records were deleted")
	case t.name == expiring.name && duration >= retention+time.Minute && source[1][uncommitted][0].Offset == 0:
		return errors.New("no records have expired")
	}
	return nil
}

// startWitnesses has consumers follow orders on the target. What they are served cannot be taken back.
func (s *stage) startWitnesses() error {
	s.witnesses = make(map[isolation]*witness)
	for _, level := range isolations {
		w, err := s.target.newWitness(orders.name, level)
		if err != nil {
			return err
		}
		s.witnesses[level] = w
	}
	return nil
}

// follow polls through the faults. The errors are those of nodes that are down, except for lost data.
func (w *witness) follow(_, lasting context.Context) error {
	for sleep(lasting, 50*time.Millisecond) {
		if lost, ok := errors.AsType[*kgo.ErrDataLoss](w.poll(lasting)); ok {
			return fmt.Errorf("a consumer of the target: %w", lost)
		}
	}
	return nil
}

func (s *stage) judgeWitnesses(ctx context.Context) error {
	source, err := s.source.read(ctx, orders.name, patience)
	if err != nil {
		return err
	}
	all, err := s.source.bounds(ctx, orders.name)
	if err != nil {
		return err
	}
	for level, w := range s.witnesses {
		if err := await(ctx, "the consumer has read all", func(ctx context.Context) error { return w.readTo(ctx, all, level, patience) }); err != nil {
			return err
		}
		for p := range source {
			if err := compareRecords(source[p][level], w.records[int32(p)], never, never); err != nil {
				return fmt.Errorf("partition %d under %s: %w", p, level, err)
			}
		}
	}
	return nil
}
