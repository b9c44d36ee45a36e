package service

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
	"github.com/moldau/moldau/test/harness/wait"
)

// patience is how long a test waits for what must happen.
const patience = 60 * time.Second

// cluster is a broker, and the systems that the test plugins read and write.
type cluster struct {
	t      *testing.T
	broker *embedded.Cluster
	log    lockedBuffer
	mode   string // of inBothModes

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

type lockedBuffer struct {
	sync.Mutex
	b bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) { b.Lock(); defer b.Unlock(); return b.b.Write(p) }
func (b *lockedBuffer) String() string              { b.Lock(); defer b.Unlock(); return b.b.String() }

func newCluster(t *testing.T, opts ...embedded.Option) *cluster {
	t.Parallel()
	c := &cluster{t: t, broker: embedded.Start(t, opts...)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the workers' log:\n%s", c.log.String())
		}
	})
	return c
}

func (c *cluster) with(f func()) { c.mu.Lock(); defer c.mu.Unlock(); f() }

func (c *cluster) open(task connect.Task) (err error) {
	c.with(func() {
		if c.opened != nil {
			err = c.opened(task)
		}
	})
	return err
}

func (c *cluster) plugins() []connect.Plugin {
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
	c    *cluster
	task *connect.SourceTask
	next map[int]int64
}

func (s *numbers) Poll(context.Context) (batch connect.Batch, err error) {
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
	c        *cluster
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

// node is a worker.
type node struct {
	*cluster
	*Service
}

func pairs(base map[string]string, more []string) map[string]string {
	for i := 0; i < len(more); i += 2 {
		base[more[i]] = more[i+1]
	}
	return base
}

func (c *cluster) settings(more ...string) map[string]string {
	return pairs(map[string]string{
		"bootstrap.servers": strings.Join(c.broker.Addrs(), ","), "group.id": "workers", "offset.flush.interval.ms": "50",
		"config.storage.topic": "configs", "offset.storage.topic": "offsets", "status.storage.topic": "statuses",
		"offset.storage.partitions": "3", "status.storage.partitions": "1", "session.timeout.ms": "30000",
		"key.converter": "StringConverter", "value.converter": "StringConverter",
	}, more)
}

func (c *cluster) start(settings ...string) *node {
	c.t.Helper()
	logger := slog.New(slog.NewTextHandler(&c.log, nil))
	env, err := worker.NewEnvironment(worker.Options{Settings: c.settings(settings...), Plugins: c.plugins(), Version: "test", Logger: logger})
	if err != nil {
		c.t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := Start(env, Listener{Listener: l})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { s.Stop() })
	s.Wake()
	return &node{c, s}
}

func (n *node) try(method, path string, body any) (int, string) {
	n.t.Helper()
	text, isText := body.(string)
	if !isText && body != nil {
		b, _ := json.Marshal(body)
		text = string(b)
	}
	req, _ := http.NewRequest(method, n.URLs()[0]+path, strings.NewReader(text))
	req.Header.Set("Content-Type", "application/json")
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		n.t.Error(err)
		return 0, ""
	}
	defer resp.Body.Close()
	b, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, strings.TrimSpace(string(b))
}

func (n *node) do(want int, method, path string, body any) string {
	n.t.Helper()
	status, text := n.try(method, path, body)
	if status != want {
		n.t.Fatalf("%s %s: got %d %s, want %d", method, path, status, text, want)
	}
	return text
}

func source(more ...string) map[string]string {
	return pairs(map[string]string{"connector.class": "NumbersSource", "topic": "numbers", "errors.restart.delay.max.ms": "50"}, more)
}

func sink(more ...string) map[string]string {
	return pairs(map[string]string{"connector.class": "MemorySink", "topics": "in", "errors.restart.delay.max.ms": "50", "errors.retry.delay.max.ms": "20"}, more)
}

// awaitTasks waits until a connector has tasks that all satisfy a condition, and returns them.
func (n *node) awaitTasks(name string, holds func(rest.TaskStatus) bool) (tasks []rest.TaskStatus) {
	n.t.Helper()
	wait.UntilState(n.t, "the status of "+name, func() (bool, any) {
		var s rest.ConnectorStatus
		json.Unmarshal([]byte(n.do(200, "GET", "/connectors/"+name+"/status", nil)), &s)
		tasks = s.Tasks
		return len(tasks) > 0 && !slices.ContainsFunc(tasks, func(t rest.TaskStatus) bool { return !holds(t) }), s
	})
	return tasks
}

func is(state store.State) func(rest.TaskStatus) bool {
	return func(t rest.TaskStatus) bool { return t.State.State == state }
}

func (n *node) awaitBody(path, want string) {
	n.t.Helper()
	wait.UntilState(n.t, "GET "+path+" with "+want, func() (bool, any) {
		got := n.do(200, "GET", path, nil)
		return strings.Contains(got, want), got
	})
}

func (c *cluster) awaitFlushed(want ...string) {
	c.t.Helper()
	wait.UntilState(c.t, fmt.Sprint("the sink to have ", want), func() (bool, any) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Equal(c.flushed, want), slices.Clone(c.flushed)
	})
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.broker.Addrs()...), kgo.MetadataMinAge(50*time.Millisecond))...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) produce(topic string, values ...string) {
	c.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	if err := c.client().ProduceSync(c.t.Context(), records...).FirstErr(); err != nil {
		c.t.Fatal(err)
	}
}

// consume reads committed records until enough is true of them.
func (c *cluster) consume(topic string, enough func([]*kgo.Record) bool) (records []*kgo.Record) {
	c.t.Helper()
	client := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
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
func (c *cluster) checkOnce(partitions int, limit int64) {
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
