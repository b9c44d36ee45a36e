package topiclog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
)

// A Topic says where a log is, and how to create it.
type Topic struct {
	Name string
	kclient.NewTopic
	Client []kgo.Opt
	Logger *slog.Logger
}

// segmentBytes is the default for new topics. The newest segment is never compacted, and a service
// reads all of it when it starts.
const segmentBytes = "33554432"

// A Log follows a compacted topic and appends to it.
type Log struct {
	topic  string
	client *kgo.Client
	logger *slog.Logger
	done   chan struct{} // closed when follow has returned

	mu       sync.Mutex
	id       [16]byte        // of the topic that next belongs to; zero before the first fetch
	next     map[int32]int64 // the offset after the last applied record
	advanced chan struct{}   // closed and replaced whenever next changes
	lost     error           // set once the topic has lost records that were applied; nothing is applied afterwards
}

// Open creates the topic if it is missing, and calls apply for each of its records, on one goroutine.
func Open(ctx context.Context, t Topic, apply func(*kgo.Record) error) (*Log, kclient.Topic, error) {
	client, err := kgo.NewClient(slices.Concat(t.Client, kclient.Consumer(), []kgo.Opt{
		kclient.Logger(t.Logger), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxBytes(4 << 20), kgo.FetchMaxWait(time.Second), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	})...)
	if err != nil {
		return nil, kclient.Topic{}, err
	}
	described, err := ensureCompacted(ctx, client, t)
	if err != nil {
		client.Close()
		return nil, described, fmt.Errorf("topic %q: %w", t.Name, err)
	}
	l := &Log{topic: t.Name, client: client, logger: t.Logger, done: make(chan struct{}), next: map[int32]int64{}, advanced: make(chan struct{})}
	client.AddConsumeTopics(t.Name)
	go l.follow(apply)
	return l, described, nil
}

func ensureCompacted(ctx context.Context, client *kgo.Client, t Topic) (described kclient.Topic, err error) {
	spec := t.NewTopic
	spec.Configs = map[string]string{"segment.bytes": segmentBytes}
	maps.Copy(spec.Configs, t.Configs)
	spec.Configs["cleanup.policy"] = "compact"
	err = kclient.Retry(ctx, kclient.Transient, func() (err error) {
		described, err = kclient.EnsureTopic(ctx, client, t.Name, &spec)
		return err
	})
	if policy, known := described.Configs["cleanup.policy"]; err == nil && known && policy != "compact" {
		err = fmt.Errorf("it has cleanup.policy=%s, which would delete the state that it holds; set cleanup.policy=compact", policy)
	}
	return described, err
}

func (l *Log) follow(apply func(*kgo.Record) error) {
	defer close(l.done)
	for {
		fetches := l.client.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}
		fetches.EachTopic(l.noteID)
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			if l.noteLoss(&p) {
				return
			}
			if p.Err != nil {
				l.logger.Warn("cannot read a topic; retrying", "topic", l.topic, "err", kclient.Explain(p.Err))
			}
			for _, r := range p.Records {
				if r.Attrs.IsControl() {
					continue
				}
				if err := apply(r); err != nil {
					l.logger.Warn("ignoring a record that cannot be parsed", "topic", l.topic, "partition", r.Partition, "offset", r.Offset, "err", err)
				}
			}
			if n := len(p.Records); n > 0 {
				l.advance(p.Partition, p.Records[n-1].Offset+1)
			}
		})
	}
}

// noteLoss reports whether the topic has lost records that were applied. The client goes on with the
// records that take their offsets, but the state would be a mix of both.
func (l *Log) noteLoss(p *kgo.FetchTopicPartition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.next[p.Partition]
	cut, truncated := errors.AsType[*kgo.ErrDataLoss](p.Err)
	if l.lost == nil && (truncated && cut.ResetTo < next || len(p.Records) > 0 && p.Records[0].Offset < next) {
		l.lost = fmt.Errorf("topic %q has lost records that this process has read, as after a restore or an unclean election; "+
			"restart this process to read it again", l.topic)
		l.logger.Error("the state in memory is out of date", "err", l.lost)
	}
	return l.lost != nil
}

func (l *Log) noteID(t kgo.FetchTopic) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.id = cmp.Or(l.id, t.TopicID)
}

func (l *Log) advance(partition int32, next int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next[partition] = max(l.next[partition], next)
	close(l.advanced)
	l.advanced = make(chan struct{})
}

// Topic returns the name of the topic.
func (l *Log) Topic() string { return l.topic }

// Close stops following the topic.
func (l *Log) Close() {
	l.client.Close()
	<-l.done
}

// Sync waits until every record that was written before the call is applied. That includes waiting
// for the transactions that are open now, because records behind them are not visible yet.
func (l *Log) Sync(ctx context.Context) error { return l.sync(ctx, (*kadm.Client).ListEndOffsets) }

// SyncCommitted waits until every record that a reader could see before the call is applied. It does
// not wait for open transactions.
func (l *Log) SyncCommitted(ctx context.Context) error {
	return l.sync(ctx, (*kadm.Client).ListCommittedOffsets)
}

func (l *Log) sync(ctx context.Context, listEnds func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)) error {
	var starts, ends kadm.ListedOffsets
	admin := kadm.NewClient(l.client)
	err := kclient.Retry(ctx, kclient.Transient, func() (err error) {
		if ends, err = listEnds(admin, ctx, l.topic); err == nil {
			starts, err = admin.ListStartOffsets(ctx, l.topic)
		}
		return errors.Join(err, ends.Error(), starts.Error())
	})
	for partition, end := range ends[l.topic] {
		if err == nil && end.Offset > starts[l.topic][partition].Offset {
			err = l.Await(ctx, partition, end.Offset)
		}
	}
	if err != nil {
		return fmt.Errorf("reading topic %q to its end: %w", l.topic, err)
	}
	return nil
}

// gapCheckInterval is how long Await waits for a record before it checks that there is one.
const gapCheckInterval = 2 * time.Second

// Await waits until the records of a partition before end are applied.
func (l *Log) Await(ctx context.Context, partition int32, end int64) error {
	for {
		l.mu.Lock()
		next, advanced, lost := l.next[partition], l.advanced, l.lost
		l.mu.Unlock()
		if next >= end || lost != nil {
			return lost
		}
		select {
		case <-advanced:
		case <-l.done:
			return kgo.ErrClientClosed
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(gapCheckInterval):
			if err := l.skipGap(ctx, partition, next, end); err != nil {
				return err
			}
		}
	}
}

// skipGap advances past offsets whose records compaction has removed. The client passes those
// silently, so at the end of a partition they would be waited for until the next write.
// It fails only if the topic has been recreated, since the wait could never end then.
func (l *Log) skipGap(ctx context.Context, partition int32, next, end int64) error {
	l.mu.Lock()
	reader := kclient.Reader{Client: l.client, Topic: l.topic, TopicID: l.id, Partition: partition, Committed: true, Markers: true}
	l.mu.Unlock()
	// Any record is left to follow, so that the position never passes one that is not applied yet.
	first, err := reader.First(ctx, next, end)
	if errors.Is(err, kclient.ErrRecreated) {
		return fmt.Errorf("%w; restart this process to read the new one", err)
	}
	if err == nil && first > next {
		l.advance(partition, first)
	}
	return nil
}

// Append appends records and waits until they are applied.
func (l *Log) Append(ctx context.Context, records ...*kgo.Record) error {
	if err := l.Await(ctx, 0, 0); err != nil { // the records may rest on a state that is lost
		return err
	}
	// The client does not give up a record that it has sent, whatever its context says.
	written := make(chan error, 1)
	go func() { written <- l.client.ProduceSync(ctx, records...).FirstErr() }()
	select {
	case err := <-written:
		if err != nil {
			return fmt.Errorf("writing to topic %q: %w", l.topic, err)
		}
	case <-ctx.Done():
		return fmt.Errorf("writing to topic %q: %w", l.topic, ctx.Err())
	}
	for _, r := range records {
		if err := l.Await(ctx, r.Partition, r.Offset+1); err != nil {
			return err
		}
	}
	return nil
}
