package task

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/plugins"
)

const (
	// brokerTimeout bounds a request that a sink can do without until its next flush.
	brokerTimeout = 10 * time.Second
	// markInterval is how far a sink's marks can be behind its group's offsets after a crash.
	markInterval = time.Minute
)

func (s *sink) groupOptions() []kgo.Opt {
	consumer := s.Connector.Consumer
	session := consumer.Millis("session.timeout.ms")
	return []kgo.Opt{
		kgo.ConsumerGroup(s.Connector.ConsumerGroup()), kgo.Balancers(kgo.StickyBalancer()),
		kgo.SessionTimeout(session), kgo.HeartbeatInterval(min(session/3, 500*time.Millisecond)),
		kgo.RebalanceTimeout(consumer.Millis("max.poll.interval.ms")),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		// Only open decides where a partition starts.
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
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

func (s *sink) revoked(context.Context, *kgo.Client, map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.patience.end()
	if err := s.commit(s.patience.context(s.ctx)); err != nil {
		s.Logger.Warn("cannot flush the sink before it is closed; its records will be delivered again", "err", err)
		s.stop(err)
	}
	s.markCommitted(0)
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
		return known && committed == at || !known && at == session.marks[tp].Offset // nothing is written yet
	})
	if err := s.commitOffsets(durable); err != nil {
		s.Logger.Warn("cannot commit offsets; after a restart, records since the last commit are delivered again", "err", err)
	}
	return nil
}

// markCommitted stores the committed offsets as marks, unless that was done within some time.
func (s *sink) markCommitted(within time.Duration) {
	if s.session == nil || time.Since(s.session.markedAt) < within {
		return
	}
	ctx, cancel := context.WithTimeout(s.closing, brokerTimeout)
	defer cancel()
	if err := s.mark(ctx, s.session.committed); err != nil {
		s.Logger.Warn("cannot store the sink's positions in the worker's offset topic; the group has them", "err", err)
	}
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
		byTopic[tp.Topic][tp.Partition] = kgo.EpochOffset{Epoch: s.session.epochs[tp], Offset: at}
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
	if failure == nil {
		maps.Copy(s.session.committed, offsets)
	}
	return failure
}

// checkIdle finds out whether a task without records is caught up, or is not getting them.
func (s *sink) checkIdle() {
	if s.topicless.Load() && s.session == nil {
		s.Monitor.healthy(0)
		return
	}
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
	ctx, cancel := context.WithTimeout(s.ctx, brokerTimeout)
	defer cancel()
	ends, err := kadm.NewClient(s.client).ListCommittedOffsets(ctx, s.session.topicNames()...)
	for _, tp := range s.session.partitions {
		end, _ := ends.Lookup(tp.Topic, tp.Partition)
		if err := cmp.Or(err, end.Err); err != nil {
			return fmt.Errorf("the end of topic %q, partition %d is unknown: %w", tp.Topic, tp.Partition, err)
		}
		if next, known := s.session.next[tp]; known && next < end.Offset {
			return fmt.Errorf("topic %q, partition %d has records after offset %d that have not arrived", tp.Topic, tp.Partition, next)
		}
	}
	return nil
}
