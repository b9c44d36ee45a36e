package connect_test

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/connect/rest"
	"github.com/moldau/moldau/internal/connect/service"
	"github.com/moldau/moldau/internal/connect/store"
	"github.com/moldau/moldau/internal/connect/worker"
	"github.com/moldau/moldau/test/harness/testclient"
	"github.com/moldau/moldau/test/harness/testcluster"
	"github.com/moldau/moldau/test/harness/wait"
)

// patience is how long a test waits for what must happen, such as the start of a JVM.
const patience = 2 * time.Minute

// A cluster is a test cluster on which workers can run. A failed test shows their log.
type cluster struct {
	*testcluster.Cluster
	t        *testing.T
	log      lockedBuffer
	logLevel slog.Level // of the workers that start next
}

type lockedBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

func newCluster(t *testing.T, opts ...embedded.Option) *cluster {
	t.Helper()
	c := &cluster{Cluster: testcluster.Start(t, opts...), t: t}
	t.Cleanup(func() {
		if log := c.log.String(); t.Failed() && log != "" {
			t.Logf("the workers' log:\n%s", log)
		}
	})
	return c
}

// ok is Must for a call with two results.
func (c *cluster) ok(_ any, err error) {
	c.t.Helper()
	c.Must(err)
}

// trim deletes records from partition 0.
func (c *cluster) trim(topic string, before int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, before, -1)
	c.ok(c.Admin.DeleteRecords(c.t.Context(), offsets))
}

func (c *cluster) recreate(topic string) {
	c.t.Helper()
	c.ok(c.Admin.DeleteTopic(c.t.Context(), topic))
	c.CreateTopic(topic, 1)
}

func (c *cluster) alterConfig(topic string, op kadm.IncrementalOp, name, value string) {
	c.t.Helper()
	altered, err := c.Admin.AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{{Op: op, Name: name, Value: &value}}, topic)
	c.Must(err)
	c.Must(altered[0].Err)
}

// commit sets a group's offset in partition 0.
func (c *cluster) commit(group, topic string, offset int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	c.Must(c.Admin.CommitAllOffsets(c.t.Context(), group, offsets))
}

// pairs adds names and values, which alternate in more, to base.
func pairs(base map[string]string, more []string) map[string]string {
	for i := 0; i < len(more); i += 2 {
		base[more[i]] = more[i+1]
	}
	return base
}

// entries adds entries of the form NAME=VALUE to base.
func entries(base map[string]string, more []string) map[string]string {
	for _, entry := range more {
		name, value, _ := strings.Cut(entry, "=")
		base[name] = value
	}
	return base
}

// workerSettings returns the settings that every worker needs, overridden by own.
func (c *cluster) workerSettings(own map[string]string) map[string]string {
	settings := map[string]string{
		"bootstrap.servers":         strings.Join(c.Addrs(), ","),
		"group.id":                  "workers",
		"config.storage.topic":      "configs",
		"offset.storage.topic":      "offsets",
		"offset.storage.partitions": "1",
		"status.storage.topic":      "statuses",
		"status.storage.partitions": "1",
	}
	maps.Copy(settings, own)
	return settings
}

// await is wait.UntilState with pauses that grow. Workers report only every few seconds, and in
// virtual time the checks meanwhile would cost more than the rest of a test.
func await(t *testing.T, what string, observe func() (done bool, state any)) {
	t.Helper()
	began := time.Now()
	wait.UntilState(t, what, func() (bool, any) {
		time.Sleep(min(time.Since(began)/2, 500*time.Millisecond))
		return observe()
	})
}

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := sockets.Listen("tcp", "127.0.0.1:0")
	testclient.Must(t, err)
	return l
}

// freeAddress returns HOST:PORT for a server that cannot be given a listener.
func freeAddress(t *testing.T) string {
	t.Helper()
	l := listen(t)
	defer l.Close()
	return l.Addr().String()
}

// A node is a worker. It is stopped when the test ends, and must not have failed by then.
type node struct {
	*service.Service
	t          *testing.T
	hasCrashed bool // as the test expected
}

func (c *cluster) startWorker(plugins []connect.Plugin, settings map[string]string) *node {
	c.t.Helper()
	env, err := worker.NewEnvironment(worker.Options{
		Settings: c.workerSettings(settings),
		Plugins:  plugins,
		Version:  "test",
		Logger:   slog.New(slog.NewTextHandler(&c.log, &slog.HandlerOptions{Level: c.logLevel})),
	})
	c.Must(err)
	running, err := service.Start(env, service.Listener{Listener: listen(c.t)})
	c.Must(err)
	n := &node{Service: running, t: c.t}
	c.t.Cleanup(func() {
		if err := n.Stop(); err != nil && !n.hasCrashed {
			c.t.Errorf("the worker has failed: %v", err)
		}
	})
	n.Wake()
	return n
}

// awaitCrash waits until the worker fails, and returns the cause.
func (n *node) awaitCrash() error {
	n.t.Helper()
	wait.Until(n.t, "the worker to stop", func() bool { return n.Err() != nil })
	n.hasCrashed = true
	return n.Err()
}

// try calls the REST API. A body that is not a string is sent as JSON.
func (n *node) try(method, path string, body any) (status int, response string) {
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
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		n.t.Error(err)
	}
	return resp.StatusCode, strings.TrimSpace(string(b))
}

// succeeds is do for any status of success.
func (n *node) succeeds(method, path string, body any) string {
	n.t.Helper()
	status, text := n.try(method, path, body)
	if status < 200 || status >= 300 {
		n.t.Fatalf("%s %s: got %d %s", method, path, status, text)
	}
	return text
}

func (n *node) do(want int, method, path string, body any) string {
	n.t.Helper()
	status, text := n.try(method, path, body)
	if status != want {
		n.t.Fatalf("%s %s: got %d %s, want %d", method, path, status, text, want)
	}
	return text
}

func (n *node) says(status int, method, path string, body any, parts ...string) string {
	n.t.Helper()
	got := n.do(status, method, path, body)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			n.t.Errorf("%s %s: got %s, want %s in it", method, path, got, part)
		}
	}
	return got
}

func (n *node) awaitBody(path, want string) {
	n.t.Helper()
	await(n.t, "GET "+path+" with "+want, func() (bool, any) {
		got := n.do(200, "GET", path, nil)
		return strings.Contains(got, want), got
	})
}

// awaitTasks waits until a connector has tasks that all satisfy a condition, and returns them.
func (n *node) awaitTasks(name string, holds func(rest.TaskStatus) bool) (tasks []rest.TaskStatus) {
	n.t.Helper()
	await(n.t, "the status of "+name, func() (bool, any) {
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

func (n *node) pause(name string) {
	n.t.Helper()
	n.do(202, "PUT", "/connectors/"+name+"/pause", nil)
	n.awaitTasks(name, is(store.StatePaused))
}

func (n *node) awaitNotice(name, part string) {
	n.t.Helper()
	n.awaitTasks(name, func(t rest.TaskStatus) bool { return strings.Contains(t.Progress.Notice, part) })
}

// awaitFailure waits until the tasks have failed with all parts in their traces, and returns the first trace.
func (n *node) awaitFailure(name string, parts ...string) (trace string) {
	n.t.Helper()
	tasks := n.awaitTasks(name, func(t rest.TaskStatus) bool {
		return t.State.State == store.StateFailed && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(t.Trace, part) })
	})
	return tasks[0].Trace
}

// recordsOf returns records with these values.
func recordsOf(topic string, values ...string) (records []*kgo.Record) {
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
	}
	return records
}

// statusOf returns 0 if there is no response.
func statusOf(resp *http.Response, err error) int {
	if err != nil {
		return 0
	}
	resp.Body.Close()
	return resp.StatusCode
}
