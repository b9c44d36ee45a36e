package task

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/worker/plugins"
)

// brokerTimeout bounds a request that a sink can do without until its next flush.
const brokerTimeout = 10 * time.Second

func (s *sink) groupOptions() []kgo.Opt {
	consumer := s.Connector.Consumer
	session := consumer.Millis("session.timeout.ms")
	return []kgo.Opt{
		kgo.ConsumerGroup(s.Connector.ConsumerGroup()), kgo.Balancers(kgo.StickyBalancer()),
		kgo.SessionTimeout(session), kgo.HeartbeatInterval(min(session/3, 500*time.Millisecond)),
		kgo.RebalanceTimeout(consumer.Millis("max.poll.interval.ms")),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsCallbackBlocked(func(context.Context, *kgo.Client) { s.patience.end() }),
		kgo.OnPartitionsAssigned(s.assigned), kgo.AdjustFetchOffsetsFn(s.open),
		kgo.OnPartitionsRevoked(s.revoked), kgo.OnPartitionsLost(s.lost),
	}
}

// patience bounds the retries of a plugin's calls. It ends when a rebalance waits for the task: the
// task then fails, rather than hold up the group for as long as its target is down.
type patience struct {
	mu     sync.Mutex
	ctx    context.Context // nil until it is needed
	cancel context.CancelFunc
	ended  bool
}

func (p *patience) context(parent context.Context) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil {
		p.ctx, p.cancel = context.WithCancel(parent)
	}
	if p.ended {
		p.cancel()
	}
	return p.ctx
}

func (p *patience) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended = true; p.ctx != nil {
		p.cancel()
	}
}

func (p *patience) renew() {
	p.end()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ctx, p.ended = nil, false
}

func (s *sink) assigned(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.joined = len(partitions) == 0 // otherwise once the plugin is open
}

// open opens a plugin for an assignment, and returns where its partitions resume. ctx ends with the
// assignment.
func (s *sink) open(ctx context.Context, offsets map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.discard(); s.ctx.Err() != nil || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), s.ctx.Err())
	}
	s.patience.renew()
	patience, cancel := context.WithCancel(s.ctx)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()

	if err := s.pinEnds(patience, offsets); err != nil {
		return nil, cmp.Or(ctx.Err(), err) // the consumer joins again
	}
	topics, err := DescribeTopics(patience, s.client, slices.Collect(maps.Keys(offsets)))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	session := newSession(offsets)
	var rejecting sync.Mutex
	reject := func(_ context.Context, r *connect.Record, cause error) error { return s.reject(&rejecting, r, cause) }
	err = s.retry(patience, "opening the sink", func() (err error) {
		task := &connect.SinkTask{Task: s.view(), Partitions: slices.Clone(session.partitions), Topics: maps.Clone(topics), Reject: reject}
		session.plugin, err = s.Connector.Plugin.NewSink(s.ctx, task)
		return err
	})
	if err == nil {
		s.session = session
		err = s.resume(patience, offsets)
	}
	if err != nil {
		if s.discard(); ctx.Err() == nil || !connect.IsRetriable(err) {
			s.stop(err)
		}
		return nil, cmp.Or(ctx.Err(), err)
	}
	s.joined, s.checked = true, time.Time{}
	return offsets, nil
}

// pinEnds commits where auto.offset.reset=latest starts the partitions that have no offset. Otherwise
// each restart before their first commit would skip the records that have arrived since.
func (s *sink) pinEnds(ctx context.Context, offsets map[string]map[int32]kgo.Offset) error {
	if s.Connector.Consumer["auto.offset.reset"] != "latest" {
		return nil
	}
	list := kadm.NewClient(s.client).ListCommittedOffsets
	if s.Connector.Consumer["isolation.level"] == "read_uncommitted" {
		list = kadm.NewClient(s.client).ListEndOffsets
	}
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	var ends kadm.ListedOffsets
	var err error
	pinned := map[connect.TopicPartition]int64{}
	for topic, partitions := range offsets {
		for partition, offset := range partitions {
			if offset.EpochOffset().Offset >= 0 {
				continue
			}
			if ends[topic] == nil {
				ends, err = list(ctx, topic)
			}
			end, found := ends.Lookup(topic, partition)
			if !found {
				end.Err = kerr.UnknownTopicOrPartition
			}
			if err := cmp.Or(err, end.Err); err != nil {
				return fmt.Errorf("finding the end of topic %q, partition %d: %w", topic, partition, err)
			}
			partitions[partition] = kgo.NewOffset().At(end.Offset)
			pinned[connect.TopicPartition{Topic: topic, Partition: partition}] = end.Offset
		}
	}
	return s.commitOffsets(pinned)
}

func newSession(offsets map[string]map[int32]kgo.Offset) *session {
	s := &session{committed: map[connect.TopicPartition]int64{}}
	for _, topic := range slices.Sorted(maps.Keys(offsets)) {
		for _, partition := range slices.Sorted(maps.Keys(offsets[topic])) {
			tp := connect.TopicPartition{Topic: topic, Partition: partition}
			s.partitions = append(s.partitions, tp)
			if at := offsets[topic][partition].EpochOffset().Offset; at >= 0 {
				s.committed[tp] = at
			}
		}
	}
	s.next = maps.Clone(s.committed)
	return s
}

// resume replaces committed offsets with those that the plugin has stored.
func (s *sink) resume(patience context.Context, offsets map[string]map[int32]kgo.Offset) error {
	resumer, ok := s.session.plugin.(connect.Resumer)
	if !ok {
		return nil
	}
	return s.retry(patience, "reading the sink's offsets", func() error {
		stored, err := resumer.Resume(s.ctx)
		for _, tp := range s.session.partitions {
			if at, known := stored[tp]; known && err == nil && at >= 0 {
				offsets[tp.Topic][tp.Partition], s.session.next[tp] = kgo.NewOffset().At(at), at
			}
		}
		return err
	})
}

func (s *sink) revoked(context.Context, *kgo.Client, map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.patience.end()
	if err := s.commit(s.patience.context(s.ctx)); err != nil {
		s.Logger.Warn("cannot flush the sink before it is closed; its records will be delivered again", "err", err)
		s.stop(err)
	}
	s.discard()
	s.joined = false
}

func (s *sink) lost(context.Context, *kgo.Client, map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.discard()
	s.joined = false
}

// discard closes the plugin without a commit.
func (s *sink) discard() {
	if s.session != nil {
		s.close("the sink", s.session.plugin)
		s.session = nil
	}
}

// commit flushes the plugin and commits what is durable. A commit that fails is left to the next.
func (s *sink) commit(patience context.Context) error {
	session := s.session
	if session == nil {
		return nil
	}
	durable := maps.Clone(session.next)
	err := s.retry(patience, "flushing the sink", func() error { return session.plugin.Flush(s.closing) })
	if holder, ok := session.plugin.(connect.Holder); ok && err == nil {
		err = plugins.Guard(func() error {
			for tp, first := range holder.Held() {
				if next, known := durable[tp]; known {
					durable[tp] = min(next, first)
				}
			}
			return nil
		})
	}
	if err != nil {
		s.discard()
		return err
	}
	maps.DeleteFunc(durable, func(tp connect.TopicPartition, at int64) bool {
		committed, known := session.committed[tp]
		return known && committed == at
	})
	if err := s.commitOffsets(durable); err != nil {
		s.Logger.Warn("cannot commit offsets; after a restart, records since the last commit are delivered again", "err", err)
		return nil
	}
	maps.Copy(session.committed, durable)
	return nil
}

func (s *sink) commitOffsets(offsets map[connect.TopicPartition]int64) (failure error) {
	if len(offsets) == 0 {
		return nil
	}
	byTopic := map[string]map[int32]kgo.EpochOffset{}
	for tp, at := range offsets {
		if byTopic[tp.Topic] == nil {
			byTopic[tp.Topic] = map[int32]kgo.EpochOffset{}
		}
		byTopic[tp.Topic][tp.Partition] = kgo.EpochOffset{Epoch: -1, Offset: at}
	}
	ctx, cancel := context.WithTimeout(s.closing, brokerTimeout)
	defer cancel()
	s.client.CommitOffsetsSync(ctx, byTopic, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if failure = err; err != nil {
			return
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				failure = cmp.Or(failure, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	})
	return failure
}

// checkIdle finds out whether a task without records is caught up, or is not getting them.
func (s *sink) checkIdle() {
	if !s.joined || time.Since(s.checked) < s.Connector.Config.Millis("errors.stall.timeout.ms")/4 {
		return
	}
	s.checked = time.Now()
	if err := s.behind(); err != nil {
		s.Monitor.wait(s.Connector.Redact(err.Error()))
	} else {
		s.Monitor.healthy(0)
	}
}

// behind returns an error if there are records that the task has not got, or if that is unknown.
func (s *sink) behind() error {
	if s.session == nil {
		return nil
	}
	var topics []string
	for _, tp := range s.session.partitions {
		topics = append(topics, tp.Topic)
	}
	ctx, cancel := context.WithTimeout(s.ctx, brokerTimeout)
	defer cancel()
	ends, err := kadm.NewClient(s.client).ListCommittedOffsets(ctx, slices.Compact(topics)...)
	for _, tp := range s.session.partitions {
		end, _ := ends.Lookup(tp.Topic, tp.Partition)
		if err := cmp.Or(err, end.Err); err != nil {
			return fmt.Errorf("the end of topic %q, partition %d is unknown: %w", tp.Topic, tp.Partition, err)
		}
		if next, known := s.session.next[tp]; known && next < end.Offset && !s.deletedUpTo(ctx, tp, end.Offset) {
			return fmt.Errorf("topic %q, partition %d has records after offset %d that have not arrived", tp.Topic, tp.Partition, next)
		}
	}
	return nil
}

// deletedUpTo reports whether retention has removed all records of a partition before end.
func (s *sink) deletedUpTo(ctx context.Context, tp connect.TopicPartition, end int64) bool {
	starts, _ := kadm.NewClient(s.client).ListStartOffsets(ctx, tp.Topic)
	start, _ := starts.Lookup(tp.Topic, tp.Partition)
	return start.Offset >= end
}
