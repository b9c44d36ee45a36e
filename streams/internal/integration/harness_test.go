package integration

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/streams"
	"github.com/moldau/moldau/streams/internal/runtime"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/wait"
)

func TestMain(m *testing.M) {
	runtime.HousekeepingInterval = 100 * time.Millisecond
	runtime.KeepUnused = 300 * time.Millisecond
	m.Run()
}

// patience bounds the wait for an event, so that a broken test ends.
const patience = time.Minute

var (
	in  = streams.NewTopic("in", streams.String, streams.String)
	out = streams.NewTopic("out", streams.String, streams.String)
)

// count counts the records of each key in the store "counts", and writes the counts to out.
func count(opts ...streams.StoreOption) func(*streams.Builder) {
	return func(b *streams.Builder) {
		counts := streams.From(b, in).Count("counts", opts...).Stream()
		streams.MapValues(counts, func(n int64) string { return fmt.Sprint(n) }).To(out)
	}
}

func copyThrough(b *streams.Builder) { streams.From(b, in).To(out) }

// env is a cluster with the topics in and out.
type env struct {
	*testing.T
	*testcluster.Cluster
}

func newEnv(t *testing.T, partitions int, opts ...embedded.Option) *env {
	opts = append(opts, embedded.Topic("in", partitions), embedded.Topic("out", 1), embedded.Config("group.min.session.timeout.ms", "100"))
	opts = append(opts, embedded.Config("log.retention.ms", "-1")) // many tests date their records in 1970
	return &env{T: t, Cluster: testcluster.Start(t, opts...)}
}

// connection returns the options with which package streams reaches the cluster, and then opts.
func (e *env) connection(opts ...streams.Option) []streams.Option {
	return append([]streams.Option{streams.Brokers(e.Addrs()...), streams.ClientOptions(kgo.Dialer(sockets.Dial))}, opts...)
}

func record(topic, key, value string) *kgo.Record {
	return &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}
}

// produceKeys writes one record to in for each of the first n keys.
func (e *env) produceKeys(n int) {
	e.Helper()
	var records []*kgo.Record
	for i := range n {
		records = append(records, record("in", fmt.Sprint("key", i), "x"))
	}
	e.Produce(records...)
}

// output follows the committed records of a topic.
type output struct {
	*env
	consumer *kgo.Client
	records  []*kgo.Record
	latest   map[string]string
}

func (e *env) output(topic string) *output {
	consumer := e.NewClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	return &output{env: e, consumer: consumer, latest: map[string]string{}}
}

func (o *output) until(check func() error) {
	o.Helper()
	wait.NoError(o, func() error {
		ctx, cancel := context.WithTimeout(o.Context(), 10*time.Millisecond)
		defer cancel()
		for _, r := range o.consumer.PollFetches(ctx).Records() {
			o.records, o.latest[string(r.Key)] = append(o.records, r), string(r.Value)
		}
		return check()
	})
}

// awaitValues waits for n records, and returns the values of all that came.
func (o *output) awaitValues(n int) (values []string) {
	o.Helper()
	o.until(func() error {
		return expect(len(o.records) >= n, "the output has %d records, want %d", len(o.records), n)
	})
	for _, r := range o.records {
		values = append(values, string(r.Value))
	}
	return values
}

// awaitCounts waits until the first keys all have the count want. A higher count fails at once.
func (o *output) awaitCounts(keys, want int) {
	o.Helper()
	o.until(func() (err error) {
		for i := range keys {
			got := 0
			_, _ = fmt.Sscan(o.latest[fmt.Sprint("key", i)], &got)
			if got > want {
				o.Fatalf("key%d has the count %d, want %d", i, got, want)
			}
			if got < want {
				err = fmt.Errorf("key%d has the count %d, want %d", i, got, want)
			}
		}
		return err
	})
}

func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// instance is a running App.
type instance struct {
	*streams.App
	env     *env
	dir     string
	network network
	log     logBuffer
	cancel  context.CancelFunc
	done    chan struct{}
	err     error
}

func (e *env) start(define func(*streams.Builder), opts ...streams.Option) *instance {
	e.Helper()
	return e.startIn(e.TempDir(), define, opts...)
}

func (e *env) startIn(dir string, define func(*streams.Builder), opts ...streams.Option) *instance {
	e.Helper()
	return e.startApp("app", dir, define, opts...)
}

func (e *env) startApp(app, dir string, define func(*streams.Builder), opts ...streams.Option) *instance {
	e.Helper()
	i := &instance{env: e, dir: dir, done: make(chan struct{})}
	opts = append([]streams.Option{
		streams.Brokers(e.Addrs()...), streams.StateDir(dir), streams.CommitInterval(20 * time.Millisecond), streams.MemoryBudget(16 << 20),
		streams.Logger(slog.New(slog.NewTextHandler(&i.log, nil))), streams.ClientOptions(kgo.Dialer(i.network.dial)),
	}, opts...)
	var err error
	i.App, err = streams.New(app, define, opts...)
	e.Must(err)
	ctx, cancel := context.WithCancel(context.Background())
	i.cancel = cancel
	go func() {
		defer close(i.done)
		i.err = i.Run(ctx)
	}()
	e.Cleanup(func() {
		i.network.connect()
		cancel()
		if <-i.done; e.Failed() {
			e.Logf("the instance in %s returned %v, and logged:\n%s", dir, i.err, i.log.String())
		}
	})
	return i
}

// wait returns the result of Run.
func (i *instance) wait() error {
	i.env.Helper()
	i.env.await(i.done, "Run to return")
	return i.err
}

func (i *instance) stop() {
	i.env.Helper()
	i.cancel()
	i.env.Must(i.wait())
}

func (i *instance) awaitError(parts ...string) {
	i.env.Helper()
	err := i.wait()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			i.env.Fatalf("Run returned %v, want an error with %q", err, part)
		}
	}
}

func (i *instance) awaitLog(part string) {
	i.env.Helper()
	wait.NoError(i.env, func() error { return expect(strings.Contains(i.log.String(), part), "the log lacks %q", part) })
}

// awaitTasks waits until the instance runs that many tasks without lag, and returns the partitions
// of the active ones.
func (i *instance) awaitTasks(active, standby int) (partitions []int32) {
	i.env.Helper()
	wait.NoError(i.env, func() error {
		select {
		case <-i.done:
			i.env.Fatalf("Run returned %v", i.err)
		default:
		}
		status := i.Status()
		settled := status.Phase == streams.Running && len(status.Tasks) == active+standby
		partitions = nil
		for _, t := range status.Tasks {
			if settled = settled && t.Lag == 0; !t.Standby {
				partitions = append(partitions, t.Partition)
			}
		}
		return expect(settled && len(partitions) == active, "the status is %+v, want %d active and %d standby tasks", status, active, standby)
	})
	return partitions
}

// metric returns the sum of the samples of a metric.
func (i *instance) metric(name string) (sum float64) {
	i.env.Helper()
	registry := prometheus.NewPedanticRegistry()
	i.env.Must(registry.Register(i.Collector()))
	families, err := registry.Gather()
	i.env.Must(err)
	for _, family := range families {
		if family.GetName() == "moldau_streams_"+name {
			for _, m := range family.Metric {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetSummary().GetSampleCount())
			}
		}
	}
	return sum
}

func (i *instance) wantMetric(name string, want float64) {
	i.env.Helper()
	if got := i.metric(name); got != want {
		i.env.Errorf("%s is %v, want %v", name, got, want)
	}
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// network is an instance's connections to the test's cluster. Cut off, the instance looks dead to
// the brokers, and it is a zombie when it comes back.
type network struct {
	mu    sync.Mutex
	down  bool
	conns map[net.Conn]bool
	hung  string // the address of a broker that accepts connections and does nothing else
	// holds are called in order with the API key of each request, before that is sent.
	holds []func(key kmsg.Key)
}

var errCutOff = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("the test has cut off the instance")}

func (n *network) dial(ctx context.Context, protocol, address string) (net.Conn, error) {
	if n.swallows(address) {
		conn, _ := net.Pipe()
		return conn, nil
	}
	conn, err := sockets.Dial(ctx, protocol, address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return nil, errors.Join(errCutOff, conn.Close())
	}
	if n.conns == nil {
		n.conns = map[net.Conn]bool{}
	}
	n.conns[conn] = true
	return heldConn{conn, n}, nil
}

func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn := range n.conns {
		_ = conn.Close()
	}
	n.down, n.conns = true, nil
}

func (n *network) hang(address string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn := range n.conns {
		if conn.RemoteAddr().String() == address {
			_ = conn.Close()
		}
	}
	n.hung = address
}

func (n *network) swallows(address string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hung == address
}

func (n *network) connect() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = false
}

func (n *network) onRequest(hold func(key kmsg.Key)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds = append(n.holds, hold)
}

// freezeAt holds the first request with the given key and all after it, as if the process were
// paused. frozen is closed when that begins, and thaw ends it.
func (i *instance) freezeAt(key kmsg.Key) (frozen <-chan struct{}, thaw func()) {
	began, ended := make(chan struct{}), make(chan struct{})
	begin, thaw := sync.OnceFunc(func() { close(began) }), sync.OnceFunc(func() { close(ended) })
	i.env.Cleanup(thaw)
	i.network.onRequest(func(k kmsg.Key) {
		if k == key {
			begin()
		}
		select {
		case <-began:
			<-ended
		default:
		}
	})
	return began, thaw
}

func (e *env) await(event <-chan struct{}, what string) {
	e.Helper()
	select {
	case <-event:
	case <-time.After(patience):
		e.Fatal("still waiting for " + what)
	}
}

type heldConn struct {
	net.Conn
	network *network
}

// Write relies on the client writing each request with one call.
func (c heldConn) Write(request []byte) (int, error) {
	c.network.mu.Lock()
	holds := c.network.holds
	c.network.mu.Unlock()
	for _, hold := range holds {
		hold(kmsg.Key(binary.BigEndian.Uint16(request[4:])))
	}
	return c.Conn.Write(request)
}
