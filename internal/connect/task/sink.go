package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/connect/clients"
	"github.com/moldau/moldau/internal/connect/plugins"
	"github.com/moldau/moldau/internal/connect/store"
)

const (
	// pollTimeout keeps an idle task from seeming stalled between two flushes that are far apart.
	pollTimeout = time.Second
	// errorPause is between two polls that return only errors.
	errorPause = 100 * time.Millisecond
	// putBytesMax bounds the records that are converted at once. A fetch can decompress to far more
	// than its size, and converted records take many times their bytes.
	putBytesMax = 8 << 20
)

// sink is an attempt of a sink task. Its consumer rebalances eagerly: before each rebalance the
// plugin is flushed and closed, and after it another is opened with the new partitions.
type sink struct {
	*attempt
	client    *kgo.Client
	policy    *errorPolicy
	pipeline  *pipeline
	patience  patience
	topicless atomic.Bool  // none of its topics exists
	pace      atomic.Int64 // a Pacer's interval, or 0

	// mu is held while records are processed, and by the consumer's callbacks.
	mu      chanlock.Mutex
	joined  bool
	session *session      // nil while the task has no partitions, and after the plugin has failed
	polled  []*kgo.Record // of the Put in progress
	records []connect.Record
	checked time.Time // when the task last had records, or was known to be caught up
}

// A Pacer is a built-in sink whose own setting takes the place of offset.flush.interval.ms.
type Pacer interface {
	connect.Sink
	FlushInterval() time.Duration
}

// A session is a plugin with its partitions.
type session struct {
	plugin     connect.Sink
	partitions []connect.TopicPartition
	// next is the offset after the last record that is processed, and committed what the group has.
	next, committed map[connect.TopicPartition]int64
	epochs          map[connect.TopicPartition]int32 // of the record before next, or unknown
	opened          map[connect.TopicPartition]int32 // the leader epochs at the start, where they are known
	topics          map[string]connect.TopicInfo
	marks           map[connect.TopicPartition]store.Mark // as they are stored
	markedAt        time.Time
}

func runSink(a *attempt) (err error) {
	topics := &topics{a: a}
	s := &sink{attempt: a, policy: &errorPolicy{a: a, topics: topics}}
	a.Monitor.explainStalls("it gets no records, and cannot tell that it is caught up")
	s.pipeline, err = newPipeline(a)
	defer s.pipeline.close()
	if err != nil {
		return err
	}
	a.Monitor.wait(Joining)
	s.mu.Lock() // the callbacks need the client, and the marks of the topics
	s.client, err = a.newClient(topics.producerOptions(), subscription(a.Connector), s.groupOptions())
	if err != nil {
		s.mu.Unlock()
		return err
	}
	topics.client = s.client
	if err := s.markTopics(); err != nil {
		a.stop(err)
	}
	s.mu.Unlock()
	watched := a.startWatch(s.client, s.lookForTopics)
	a.stop(s.pump())
	watched()
	s.client.AllowRebalance()
	s.revoked(a.closing, nil, nil)
	_ = s.client.LeaveGroupContext(a.closing) // otherwise its session expires
	kclient.CloseAfterLeaving(s.client)
	s.lost(a.closing, nil, nil)
	return nil
}

// subscription returns the options of a consumer of a sink's topics.
func subscription(c *plugins.Connector) []kgo.Opt {
	opts := append(clients.Consumer(c.Consumer), kclient.Consumer()...)
	if pattern := c.Config["topics.regex"]; pattern != "" {
		return append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics(plugins.Whole(pattern)))
	}
	return append(opts, kgo.ConsumeTopics(c.Config.List("topics")...))
}

func (s *sink) pump() error {
	for flushed := time.Now(); s.ctx.Err() == nil; {
		due := flushed.Add(cmp.Or(time.Duration(s.pace.Load()), s.flushInterval()))
		ctx, cancel := context.WithTimeout(s.ctx, min(time.Until(due), pollTimeout))
		fetches := s.client.PollRecords(ctx, s.Connector.Consumer.Int("max.poll.records"))
		cancel()
		flush := !time.Now().Before(due)
		if err := s.step(fetches, flush); err != nil {
			return err
		}
		if s.client.AllowRebalance(); flush {
			flushed = time.Now()
		}
		if err := fetches.Err(); err != nil && fetches.NumRecords() == 0 && !errors.Is(err, context.DeadlineExceeded) {
			kclient.Sleep(s.ctx, errorPause)
		}
	}
	return nil
}

func (s *sink) step(fetches kgo.Fetches, flush bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil
	}
	if err := s.checkFetches(fetches); err != nil {
		return err
	}
	defer func() { s.polled = nil }()
	for rest := fetches.Records(); len(rest) > 0 && s.ctx.Err() == nil; rest = rest[len(s.polled):] {
		s.polled = firstPut(rest)
		if err := s.process(); err != nil {
			return err
		}
	}
	if s.ctx.Err() != nil {
		return nil // the last commit follows
	}
	if flush {
		if err := s.commit(s.patience.context(s.ctx)); err != nil {
			return err
		}
		s.markCommitted(markInterval)
	}
	s.checkIdle()
	return nil
}

// firstPut returns the first records, at least one, that have at most putBytesMax.
func firstPut(records []*kgo.Record) []*kgo.Record {
	bytes := 0
	for i, r := range records {
		if bytes += batchBytes(r); bytes > putBytesMax && i > 0 {
			return records[:i]
		}
	}
	return records
}

// checkFetches returns the errors that the client does not recover from.
func (s *sink) checkFetches(fetches kgo.Fetches) (failure error) {
	fetches.EachError(func(topic string, partition int32, err error) {
		_, lost := errors.AsType[*kgo.ErrDataLoss](err)
		_, rejoining := errors.AsType[*kgo.ErrGroupSession](err)
		switch {
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		case lost, errors.Is(err, kerr.OffsetOutOfRange):
			// The next attempt finds the gap, as it would have if the sink had been stopped.
			s.Logger.Warn("the log no longer has the sink's position", "topic", topic, "partition", partition, "err", err)
			failure = cmp.Or(failure, fmt.Errorf("topic %q, partition %d: %w: %w", topic, partition, err, ErrOutdated))
		case rejoining, kclient.Transient(err):
			s.Logger.Warn("the consumer goes on after an error", "topic", topic, "partition", partition, "err", err)
			s.Monitor.wait("consuming: " + s.Connector.Redact(err.Error()))
		default:
			failure = fmt.Errorf("reading topic %q, partition %d: %w", topic, partition, kclient.Explain(err))
		}
	})
	return failure
}

// process passes the polled records to the plugin. If one of them fails the task, it still passes
// those before it, so that the committed offset ends at that record.
func (s *sink) process() error {
	if s.session == nil {
		return fmt.Errorf("records arrived without an assignment: %w", ErrOutdated)
	}
	var letters []*kgo.Record
	var failure error
	var good int
	leave := s.Monitor.enter("converting and transforming records")
	err := plugins.Guard(func() error { good, letters, failure = s.decode(); return nil })
	if leave(); err != nil {
		return err
	}
	defer clear(s.records)
	if err := s.writeDeadLetters(letters...); err != nil {
		return err
	}
	if len(s.records) > 0 {
		err := s.retry(s.patience.context(s.ctx), "writing to the sink", func() error { return s.session.plugin.Put(s.closing, s.records) })
		if err != nil {
			s.discard()
			return err
		}
	}
	for i, r := range s.polled[:good] {
		if i == good-1 || s.polled[i+1].Partition != r.Partition || s.polled[i+1].Topic != r.Topic {
			tp := originOf(r).TopicPartition
			s.session.next[tp], s.session.epochs[tp] = r.Offset+1, r.LeaderEpoch
			s.Used(r.Topic)
		}
	}
	if failure != nil {
		s.Monitor.Written.Add(int64(len(s.records)))
		return failure
	}
	s.checked = time.Now()
	s.Monitor.healthy(len(s.records))
	return nil
}

// decode fills s.records from the first good of the polled records.
func (s *sink) decode() (good int, letters []*kgo.Record, failure error) {
	s.records = slices.Grow(s.records[:0], len(s.polled))
	for i, r := range s.polled {
		if r.Attrs.IsControl() {
			continue
		}
		out := &s.records[:len(s.records)+1][len(s.records)]
		keep, failed := s.pipeline.inbound(r, out)
		if failed != nil {
			keep, failed = s.pipeline.again(failed, func() (bool, *recordError) { return s.pipeline.inbound(r, out) })
		}
		switch {
		case failed != nil:
			letter, err := s.policy.handle(r, failed)
			if err != nil {
				return i, letters, err
			}
			letters = append(letters, letter)
		case keep:
			s.records = s.records[:len(s.records)+1]
		default:
			s.Monitor.Dropped.Add(1)
		}
	}
	return len(s.polled), letters, nil
}

// writeDeadLetters writes those of letters that are not nil, and waits for the brokers.
func (s *sink) writeDeadLetters(letters ...*kgo.Record) error {
	if letters = slices.DeleteFunc(letters, func(r *kgo.Record) bool { return r == nil }); len(letters) == 0 {
		return nil
	}
	defer s.Monitor.enter("writing dead letters")()
	written := make(chan error, 1)
	go func() { written <- s.client.ProduceSync(s.closing, letters...).FirstErr() }()
	var err error
	select {
	case err = <-written:
	case <-s.closing.Done():
		err = s.closing.Err()
	}
	if err != nil {
		return fmt.Errorf("writing dead letters to topic %q: %w", s.Connector.Config["errors.deadletterqueue.topic.name"], err)
	}
	return nil
}

// reject implements SinkTask.Reject. It runs within Put, possibly on several goroutines of the plugin.
func (s *sink) reject(mu *chanlock.Mutex, r *connect.Record, cause error) error {
	mu.Lock()
	defer mu.Unlock()
	i := slices.IndexFunc(s.polled, func(polled *kgo.Record) bool { return originOf(polled) == r.Origin })
	if i < 0 {
		return fmt.Errorf("the connector rejected a record outside the Put that had it: %w", cause)
	}
	putStage := stage{name: "TASK_PUT", class: s.Connector.Plugin.Class, what: "the sink rejected it"}
	letter, err := s.policy.handle(s.polled[i], putStage.fail(cmp.Or(cause, errors.New("no cause was given"))))
	if err != nil {
		return err
	}
	return s.writeDeadLetters(letter)
}
