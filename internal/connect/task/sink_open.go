package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

// gapsNamed is how many partitions an error names.
const gapsNamed = 50

// An assignment has, by topic and partition, the group's offsets and later those to start at.
type assignment = map[string]map[int32]kgo.Offset

// open opens a plugin for an assignment, and returns where its partitions resume. ctx ends with the
// assignment. After an error that does not stop the task, the consumer joins again.
func (s *sink) open(ctx context.Context, offsets assignment) (assignment, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.discard(); s.ctx.Err() != nil || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), s.ctx.Err())
	}
	s.patience.renew()
	patience, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	session := newSession(offsets)
	facts, err := s.gather(patience, session)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if err := s.openPlugin(patience, session, facts); err != nil {
		if s.discard(); ctx.Err() == nil || !connect.IsRetriable(err) {
			s.stop(err)
		}
		return nil, cmp.Or(ctx.Err(), err)
	}
	if err := s.position(patience, facts, offsets); err != nil {
		s.discard()
		return nil, cmp.Or(ctx.Err(), err)
	}
	s.joined, s.checked = true, time.Time{}
	return offsets, nil
}

func newSession(offsets assignment) *session {
	s := &session{committed: map[connect.TopicPartition]int64{}, epochs: map[connect.TopicPartition]int32{}}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		for _, partition := range slices.Sorted(maps.Keys(offsets[topic])) {
			tp := connect.TopicPartition{Topic: topic, Partition: partition}
			s.partitions, s.epochs[tp] = append(s.partitions, tp), unknown
			if committed := offsets[topic][partition].EpochOffset(); committed.Offset >= 0 {
				s.committed[tp], s.epochs[tp] = committed.Offset, committed.Epoch
			}
		}
	}
	s.next = map[connect.TopicPartition]int64{}
	return s
}

func (s *session) topicNames() (names []string) {
	for _, tp := range s.partitions {
		names = append(names, tp.Topic)
	}
	return slices.Compact(names)
}

type factsByPartition = map[connect.TopicPartition]*partitionFacts

// gather finds what the brokers and the worker know of a session's partitions. It sets the session's
// topics and marks.
func (s *sink) gather(ctx context.Context, session *session) (_ factsByPartition, err error) {
	defer s.Monitor.enter("checking its positions against the topics")()
	if session.marks, err = s.Marks.Read(ctx); err != nil {
		return nil, err
	}
	if session.topics, err = DescribeTopics(ctx, s.client, session.topicNames()); err != nil {
		return nil, err
	}
	facts := factsByPartition{}
	for _, tp := range session.partitions {
		topic, exists := session.topics[tp.Topic]
		if !exists {
			return nil, fmt.Errorf("topic %q is assigned, but does not exist", tp.Topic)
		}
		if s.watch.note(tp.Topic, topic) {
			s.stop(errTopicChanged(tp.Topic))
			return nil, errTopicChanged(tp.Topic)
		}
		facts[tp] = session.factsOf(tp)
		facts[tp].latest = s.Connector.Consumer["auto.offset.reset"] == "latest"
	}
	if len(facts) > 0 { // kadm takes no topics to mean all
		session.opened = s.findRanges(ctx, session.topicNames(), facts)
		s.findRestores(ctx, session, facts)
		s.findDivergence(ctx, session, facts)
	}
	return facts, ctx.Err()
}

func (s *session) factsOf(tp connect.TopicPartition) *partitionFacts {
	f := &partitionFacts{committed: unknown, resumed: unknown, marked: unknown, diverged: unknown}
	id, topic := s.topics[tp.Topic].ID, s.marks[store.TopicKey(tp.Topic)]
	f.added = topic.TopicID != id || int(tp.Partition) >= topic.Partitions
	if at, known := s.committed[tp]; known {
		f.committed = at
	}
	if mark, known := s.marks[tp]; known {
		f.marked, f.recreated = mark.Offset, mark.TopicID != id && mark.TopicID != "" && id != ""
		if f.committed == unknown {
			s.epochs[tp] = mark.Epoch
		}
	}
	if f.recreated {
		delete(s.committed, tp)
		s.epochs[tp] = unknown
	}
	return f
}

// findRanges leaves the range of a partition without a leader unknown, so that it does not hold up
// the others. The consumer reports a position outside of it later. It returns the leader epochs that it has learned.
func (s *sink) findRanges(ctx context.Context, topics []string, facts factsByPartition) map[connect.TopicPartition]int32 {
	admin := kadm.NewClient(s.client)
	var starts, ends, stableEnds kadm.ListedOffsets
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	var listing sync.WaitGroup
	listing.Go(func() { starts, _ = admin.ListStartOffsets(ctx, topics...) })
	listing.Go(func() { ends, _ = admin.ListEndOffsets(ctx, topics...) })
	listing.Go(func() { stableEnds, _ = admin.ListCommittedOffsets(ctx, topics...) })
	listing.Wait()
	if s.Connector.Consumer["isolation.level"] == "read_uncommitted" {
		stableEnds = ends
	}
	epochs := map[connect.TopicPartition]int32{}
	for tp, f := range facts {
		f.start, f.end, f.visibleEnd = listed(starts, tp), listed(ends, tp), listed(stableEnds, tp)
		if end, found := ends.Lookup(tp.Topic, tp.Partition); found && end.Err == nil && end.LeaderEpoch >= 0 {
			epochs[tp] = end.LeaderEpoch
		}
	}
	return epochs
}

func listed(offsets kadm.ListedOffsets, tp connect.TopicPartition) int64 {
	if o, found := offsets.Lookup(tp.Topic, tp.Partition); found && o.Err == nil {
		return o.Offset
	}
	return unknown
}

// findDivergence asks where the leader epoch of each stored position ends. If that fails, the consumer
// asks before it fetches.
func (s *sink) findDivergence(ctx context.Context, session *session, facts factsByPartition) {
	var req kadm.OffsetForLeaderEpochRequest
	for tp, epoch := range session.epochs {
		if epoch >= 0 && facts[tp].end != unknown {
			req.Add(tp.Topic, tp.Partition, epoch)
		}
	}
	if len(req) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	ends, _ := kadm.NewClient(s.client).OffsetForLeaderEpoch(ctx, req)
	for tp, f := range facts {
		switch end, found := ends[tp.Topic][tp.Partition]; {
		case !found || end.Err != nil:
		case end.EndOffset < 0: // the leader knows no such epoch, as if the offset came from another cluster
			session.epochs[tp] = unknown
		case end.EndOffset < f.stored():
			f.diverged = end.EndOffset
		}
	}
}

// stored returns the position that the session's leader epoch belongs to.
func (f partitionFacts) stored() int64 {
	if f.committed != unknown {
		return f.committed
	}
	return f.marked
}

// openPlugin makes session the task's, and adds the positions that its plugin has stored to facts.
func (s *sink) openPlugin(patience context.Context, session *session, facts factsByPartition) error {
	var rejecting chanlock.Mutex
	reject := func(_ context.Context, r *connect.Record, cause error) error { return s.reject(&rejecting, r, cause) }
	err := s.retry(patience, "opening the sink", func() (err error) {
		task := &connect.SinkTask{Task: s.view(), Partitions: slices.Clone(session.partitions), Topics: maps.Clone(session.topics), Reject: reject}
		session.plugin, err = s.Connector.Plugin.NewSink(WithMemory(s.ctx, s.memory(session, facts)), task)
		return err
	})
	if err != nil {
		return err
	}
	s.session = session
	if paced, ok := session.plugin.(Pacer); ok {
		s.pace.Store(int64(paced.FlushInterval()))
	}
	resumer, ok := session.plugin.(connect.Resumer)
	if !ok {
		return nil
	}
	return s.retry(patience, "reading the sink's offsets", func() error {
		stored, err := resumer.Resume(s.ctx)
		for tp, f := range facts {
			if at, known := stored[tp]; known && err == nil && at >= 0 {
				f.resumed = at
			}
		}
		return err
	})
}

// position decides where each partition starts, and stores that before any record is read. It stops
// the task at a gap that the config does not accept.
func (s *sink) position(ctx context.Context, facts factsByPartition, offsets assignment) error {
	session, starts := s.session, map[connect.TopicPartition]start{}
	for tp, f := range facts {
		if starts[tp] = f.decide(); starts[tp].at == unknown && f.latest {
			return fmt.Errorf("the end of topic %q, partition %d is unknown", tp.Topic, tp.Partition)
		}
	}
	if err := s.refuseGaps(starts); err != nil {
		s.stop(err)
		return err
	}
	pinned := map[connect.TopicPartition]int64{}
	for _, tp := range session.partitions {
		start, f := starts[tp], facts[tp]
		s.report(tp, start)
		if start.at != f.stored() {
			session.epochs[tp] = unknown
		}
		offsets[tp.Topic][tp.Partition] = kgo.NewOffset().AtStart()
		if start.at != unknown {
			session.next[tp] = start.at
			offsets[tp.Topic][tp.Partition] = kgo.NewOffset().At(start.at).WithEpoch(session.epochs[tp])
		}
		// Without an offset, or with one of an earlier topic, the next session would start elsewhere.
		if start.at != unknown && (start.gap != "" || f.recreated || f.committed == unknown && (f.latest || f.resumed != unknown)) {
			pinned[tp] = start.at
		}
	}
	defer s.Monitor.enter("storing its positions")()
	if err := s.commitOffsets(pinned); err != nil {
		return err
	}
	return s.mark(ctx, session.next)
}

func (s *sink) report(tp connect.TopicPartition, start start) {
	where := fmt.Sprintf("topic %q, partition %d: ", tp.Topic, tp.Partition)
	if start.notice != "" {
		s.notice(where+start.notice, 0)
	}
	if start.gap != "" {
		s.notice(fmt.Sprintf("%s%s; it goes on at offset %d", where, start.gap, start.at), start.missed)
	}
}

// refuseGaps returns an error with a line for each gap that stops the task, and the ways out.
func (s *sink) refuseGaps(starts map[connect.TopicPartition]start) error {
	var lines, sets []string
	pluginAhead := false
	for _, tp := range s.session.partitions {
		if start := starts[tp]; start.pluginAhead || start.gap != "" && !s.acceptsGaps() {
			lines = append(lines, fmt.Sprintf("topic %q, partition %d: %s", tp.Topic, tp.Partition, start.gap))
			sets = append(sets, fmt.Sprintf("--set %s:%d=%d", tp.Topic, tp.Partition, start.at))
			pluginAhead = pluginAhead || start.pluginAhead
		}
	}
	if len(lines) == 0 {
		return nil
	}
	if len(lines) > gapsNamed {
		lines, sets = append(lines[:gapsNamed], "and "+prose.Count(len(lines)-gapsNamed, "more partition")), sets[:gapsNamed]
	}
	lines = append(lines, "To accept that and go on, "+OffsetsAdvice(s.Connector.Name, strings.Join(sets, " ")))
	switch {
	case !pluginAhead:
		lines = append(lines, "To go on after every gap, set "+plugins.MissedRecordsSetting+"=warn")
	case s.Connector.Plugin.AlterOffsets == nil:
		lines = append(lines, "Before you resume it, delete the positions that the connector keeps for these partitions in the other system")
	}
	return errors.New(strings.Join(lines, "\n"))
}

// mark stores the positions that differ from the marks, and the topics that are new to the sink.
func (s *sink) mark(ctx context.Context, positions map[connect.TopicPartition]int64) error {
	session, changes := s.session, map[connect.TopicPartition]*store.Mark{}
	for name, topic := range session.topics {
		if old, known := session.marks[store.TopicKey(name)]; !known || old.TopicID != topic.ID {
			changes[store.TopicKey(name)] = &store.Mark{TopicID: topic.ID}
		}
	}
	for tp, at := range positions {
		mark := store.Mark{TopicID: session.topics[tp.Topic].ID, Offset: at, Epoch: session.epochs[tp], EpochLimit: session.epochLimit(tp)}
		mark.Note = session.marks[tp].Note
		if old, known := session.marks[tp]; !known || old != mark {
			changes[tp] = &mark
		}
	}
	session.markedAt = time.Now()
	if err := s.Marks.Write(ctx, changes); err != nil {
		return err
	}
	for key, mark := range changes {
		session.marks[key] = *mark
	}
	return nil
}
