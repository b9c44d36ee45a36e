package connect_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
)

// A bench is a cluster, and the systems that the test plugins read and write.
type bench struct {
	*cluster
	mode string // of inBothModes

	mu       sync.Mutex
	limit    int64 // each partition of the numbers source has the records 0 to limit-1
	receipts []connect.Receipt
	pollErr  func() error
	put      func(*connect.SinkTask, []connect.Record) error // called before a Put is accepted
	flushed  []string
	held     map[connect.TopicPartition]int64
	resume   map[connect.TopicPartition]int64
	partial  bool // of the source's batches
	anchor   bool // the source's next batch has its offsets even without records
	alter    func(map[connect.TopicPartition]int64) error
	opened   func(connect.Task) error // called when a source or sink is opened
}

func newBench(t *testing.T, opts ...embedded.Option) *bench {
	return &bench{cluster: newCluster(t, opts...)}
}

func (c *bench) with(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *bench) open(task connect.Task) (err error) {
	c.with(func() {
		if c.opened != nil {
			err = c.opened(task)
		}
	})
	return err
}

func (c *bench) plugins() []connect.Plugin {
	return []connect.Plugin{c.tablesPlugin(), {
		Class: "test.NumbersSourceConnector", ExactlyOnce: true,
		Settings: connect.Settings{
			{Name: "topic", Required: true}, {Name: "partitions", Type: connect.SettingInt, Default: "1"},
			{Name: "password", Type: connect.SettingPassword}, {Name: "padding", Type: connect.SettingInt},
		},
		NewSource: func(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
			if task.Transactional != (c.mode == "enabled") && c.mode != "" {
				c.t.Errorf("Transactional is %v with exactly.once.source.support=%s", task.Transactional, c.mode)
			}
			s := &numbers{c: c, task: task, next: map[int]int64{}}
			for p := task.ID; p < task.Config.Int("partitions"); p += task.Count {
				s.next[p], _ = task.Offset(map[string]any{"p": p})["next"].(int64)
			}
			return s, c.open(task.Task)
		},
	}, {
		Class: "test.MemorySinkConnector",
		AlterOffsets: func(_ context.Context, _ *connect.Connector, offsets map[connect.TopicPartition]int64) (err error) {
			c.with(func() {
				if c.alter != nil {
					err = c.alter(offsets)
				}
			})
			return err
		},
		NewSink: func(_ context.Context, task *connect.SinkTask) (connect.Sink, error) {
			return &memory{c: c, task: task}, c.open(task.Task)
		},
	}, {
		Class: "test.Picky", Settings: connect.Settings{{Name: "drop"}, {Name: "fail"}, {Name: "panic"}},
		NewTransform: func(cfg connect.Config) (connect.Transform, error) { return picky(cfg), nil },
	}}
}

// numbers writes the values PARTITION:N.
type numbers struct {
	c    *bench
	task *connect.SourceTask
	next map[int]int64
}

func (s *numbers) Poll(context.Context) (batch connect.Batch, err error) {
	time.Sleep(10 * time.Millisecond) // lets virtual time pass if the records never end
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	if s.c.pollErr != nil {
		if err := s.c.pollErr(); err != nil {
			return batch, err
		}
	}
	batch.Partial = s.c.partial
	for p, next := range s.next {
		for s.next[p] < min(s.c.limit, next+10) {
			value := fmt.Sprintf("%d:%d", p, s.next[p])
			if s.next[p] == 1 {
				value += strings.Repeat(" ", s.task.Config.Int("padding"))
			}
			batch.Records = append(batch.Records, connect.Record{Topic: s.task.Config["topic"], Value: connect.Data{Value: value}})
			s.next[p]++
		}
		if s.next[p] > next || s.c.anchor {
			batch.Offsets = append(batch.Offsets, connect.SourceOffset{Partition: map[string]any{"p": p}, Offset: map[string]any{"next": s.next[p]}})
			batch.Done = func(r connect.Receipt) { s.c.with(func() { s.c.receipts = append(s.c.receipts, r) }) }
		}
	}
	s.c.anchor = false
	return batch, nil
}

func (*numbers) Close() error { return nil }

type memory struct {
	c        *bench
	task     *connect.SinkTask
	buffered []string
}

func (m *memory) Put(_ context.Context, records []connect.Record) error {
	var put func(*connect.SinkTask, []connect.Record) error
	if m.c.with(func() { put = m.c.put }); put != nil {
		if err := put(m.task, records); err != nil {
			return err
		}
	}
	for _, r := range records {
		m.buffered = append(m.buffered, r.Value.String())
	}
	return nil
}

func (m *memory) Flush(context.Context) error {
	m.c.with(func() { m.c.flushed, m.buffered = append(m.c.flushed, m.buffered...), nil })
	return nil
}

func (m *memory) Held() (held map[connect.TopicPartition]int64) {
	m.c.with(func() { held = m.c.held })
	return held
}

func (m *memory) Resume(context.Context) (resume map[connect.TopicPartition]int64, _ error) {
	m.c.with(func() { resume = m.c.resume })
	return resume, nil
}

func (*memory) Close() error { return nil }

type picky connect.Config

func (p picky) Apply(_ context.Context, r *connect.Record) (bool, error) {
	switch r.Value.String() {
	case p["fail"]:
		return false, errors.New("not this one")
	case p["panic"]:
		panic("boom")
	}
	return r.Value.String() != p["drop"], nil
}

// A benchNode is a worker with the test plugins.
type benchNode struct {
	*bench
	*node
}

func (c *bench) settings(more ...string) map[string]string {
	return c.workerSettings(pairs(map[string]string{
		"offset.flush.interval.ms":  "50",
		"offset.storage.partitions": "3",
		"key.converter":             "StringConverter",
		"value.converter":           "StringConverter",
	}, more))
}

func (c *bench) start(settings ...string) *benchNode {
	c.t.Helper()
	return &benchNode{bench: c, node: c.startWorker(c.plugins(), c.settings(settings...))}
}

func source(more ...string) map[string]string {
	return pairs(map[string]string{"connector.class": "NumbersSource", "topic": "numbers", "errors.restart.delay.max.ms": "50"}, more)
}

func sink(more ...string) map[string]string {
	return pairs(map[string]string{"connector.class": "MemorySink", "topics": "in", "errors.restart.delay.max.ms": "50", "errors.retry.delay.max.ms": "20"}, more)
}

func (c *bench) awaitFlushed(want ...string) {
	c.t.Helper()
	await(c.t, fmt.Sprint("the sink to have ", want), func() (bool, any) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Equal(c.flushed, want), slices.Clone(c.flushed)
	})
}

// produce uses a new client, which knows of no earlier topic with that name.
func (c *bench) produce(topic string, values ...string) {
	c.t.Helper()
	c.As("").Produce(recordsOf(topic, values...)...)
}

// consume reads committed records until enough is true of them.
func (c *bench) consume(topic string, enough func([]*kgo.Record) bool) (records []*kgo.Record) {
	c.t.Helper()
	client := c.NewClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	for !enough(records) {
		if records = append(records, client.PollFetches(ctx).Records()...); ctx.Err() != nil {
			c.t.Fatalf("topic %s has only %.2000q", topic, values(records))
		}
	}
	return records
}

func atLeast(n int) func([]*kgo.Record) bool {
	return func(records []*kgo.Record) bool { return len(records) >= n }
}

func values(records []*kgo.Record) (values []string) {
	for _, r := range records {
		values = append(values, string(r.Value))
	}
	return values
}

func headers(r *kgo.Record) map[string]string {
	all := map[string]string{}
	for _, h := range r.Headers {
		all[strings.TrimPrefix(h.Key, "__connect.errors.")] = string(h.Value)
	}
	return all
}

// checkOnce reads until each partition of the numbers source has reached limit, and checks that no
// number is missing, repeated or out of order.
func (c *bench) checkOnce(partitions int, limit int64) {
	c.t.Helper()
	next, seen := map[string]int64{}, 0
	c.consume("numbers", func(records []*kgo.Record) bool {
		for _, value := range values(records[seen:]) {
			p, n, _ := strings.Cut(value, ":")
			if n != strconv.FormatInt(next[p], 10) {
				c.t.Fatalf("partition %s has %s after %d records", p, n, next[p])
			}
			next[p]++
		}
		seen = len(records)
		return len(next) == partitions && slices.Min(slices.Collect(maps.Values(next))) == limit
	})
}
