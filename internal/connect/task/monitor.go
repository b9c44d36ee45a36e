package task

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/connect/store"
)

// Bounds on the texts of a status, which must fit in a record.
const (
	traceBytesMax        = 16 << 10
	summaryBytesMax      = 1 << 10
	snapshotTextBytesMax = 200
)

const (
	// slowCall is how long a call takes before the status names it.
	slowCall = 10 * time.Second
	// noticeTime is how long a notice is shown, as long as what a consumer group has missed.
	noticeTime = 3 * 24 * time.Hour
	noticesMax = 10
	// missingTopicsMax bounds the topics that a status names.
	missingTopicsMax = 20
)

// What a task waits for in an ordinary start.
const (
	Preparing = "reading and writing the worker's topics"
	Joining   = "joining the consumer group"
)

// A Monitor keeps the status of a task across its attempts. It is safe for concurrent use.
//
// A task that has failed stays FAILED through the following attempts, until one of them is healthy:
// it has written records or is caught up. A task that fails on the same record again and again
// therefore does not seem to run in between.
type Monitor struct {
	// Counts of records: written, dropped by transforms, left out after an error, and of those the
	// ones written as dead letters.
	Written, Dropped, Failed, DeadLetters atomic.Int64
	// Notices counts what the task has gone on after.
	Notices atomic.Int64

	changed func() // called when the state changes

	mu           sync.Mutex
	state        store.State
	trace        string
	progress     store.Progress // without the counts of records and Stalled
	opened       bool
	healthyAt    time.Time
	stallTimeout time.Duration
	// call is what the task is inside of since calledAt, and otherwise what a stall is due to if
	// nothing else is known.
	call, otherwise string
	calledAt        time.Time
}

// NewMonitor returns the monitor of a task that has not started. changed must not block.
func NewMonitor(changed func()) *Monitor {
	return &Monitor{changed: changed, state: store.StateUnassigned}
}

// Recall takes over the notices of a status that was stored before the task came to this worker.
func (m *Monitor) Recall(earlier store.Progress) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.progress = m.progress.WithNotices(earlier.Notices())
}

// Status returns the state, the trace and the progress.
func (m *Monitor) Status() store.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.progress
	p.Records, p.FailedRecords = m.Written.Load(), m.Failed.Load()
	p.Stalled = m.state == store.StateRunning && m.stallTimeout > 0 && time.Since(m.healthyAt) > m.stallTimeout
	p.Waiting = m.waitingLocked(p.Stalled)
	expired := func(n store.Notice) bool { return time.Since(time.UnixMilli(n.At)) > noticeTime }
	p = p.WithNotices(slices.DeleteFunc(p.Notices(), expired))
	return store.Status{State: m.state, Trace: m.trace, Progress: p, Opened: m.opened}
}

func (m *Monitor) waitingLocked(stalled bool) string {
	switch missing := m.progress.MissingTopics; {
	case m.call != "" && time.Since(m.calledAt) > min(slowCall, m.stallTimeout):
		return fmt.Sprintf("%s, which has not finished since %s", m.call, m.calledAt.UTC().Format(time.RFC3339))
	case m.progress.Waiting != "":
		return m.progress.Waiting
	case stalled:
		return cmp.Or(m.call, m.otherwise)
	case len(missing) > 0:
		return "there is no topic " + strings.Join(missing, ", ")
	}
	return ""
}

// SetState sets a state other than FAILED.
func (m *Monitor) SetState(state store.State) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setStateLocked(state)
	m.call, m.progress.MissingTopics = "", nil
}

func (m *Monitor) setStateLocked(state store.State) {
	m.state, m.trace, m.healthyAt = state, "", time.Now()
	m.progress.RestartAt, m.progress.Waiting = 0, ""
	m.changed()
}

// Fail records a failure. restartAt is zero if the task stays failed.
func (m *Monitor) Fail(trace string, restartAt time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setStateLocked(store.StateFailed)
	summary, _, _ := strings.Cut(trace, "\n")
	m.trace, m.progress.LastFailure = cut(trace, traceBytesMax), cut(summary, summaryBytesMax)
	m.progress.Failures++
	m.progress.LastFailureAt = time.Now().UnixMilli()
	if !restartAt.IsZero() {
		m.progress.RestartAt = restartAt.UnixMilli()
	}
}

// cut returns valid UTF-8, which is the same after it has been through JSON.
func cut(text string, bytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), bytes)], "?")
}

// Begin notes that an attempt has begun, and what it waits for first.
func (m *Monitor) Begin(stallTimeout time.Duration, waiting string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.call, m.progress.MissingTopics = "", nil
	m.stallTimeout, m.progress.RestartAt = stallTimeout, 0
	if m.state != store.StateFailed {
		m.setStateLocked(store.StateRunning)
	}
	m.progress.Waiting = waiting
}

// explainStalls sets what a stall is due to if the task waits for nothing else.
func (m *Monitor) explainStalls(cause string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.otherwise = cause
}

// enter notes a step that can hang, until leave is called.
func (m *Monitor) enter(what string) (leave func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	outer, outerAt := m.call, m.calledAt
	m.call, m.calledAt = what, time.Now()
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.call, m.calledAt = outer, outerAt
	}
}

// lack notes the topics of a sink that do not exist.
func (m *Monitor) lack(topics []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.progress.MissingTopics = nil
	for _, topic := range topics[:min(len(topics), missingTopicsMax)] {
		m.progress.MissingTopics = append(m.progress.MissingTopics, cut(topic, summaryBytesMax))
	}
}

// notice notes something that the task goes on after, and how many records it has missed by that.
func (m *Monitor) notice(text string, missed int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	latest := store.Notice{Text: cut(text, summaryBytesMax), At: time.Now().UnixMilli()}
	all := slices.DeleteFunc(m.progress.Notices(), func(n store.Notice) bool { return n.Text == latest.Text })
	all = slices.Insert(all, 0, latest)
	m.progress = m.progress.WithNotices(all[:min(len(all), noticesMax)])
	m.progress.MissedRecords += missed
	m.Notices.Add(1)
	m.changed()
}

// setSnapshots notes whether a source is open, and its snapshots, which must not change afterwards.
func (m *Monitor) setSnapshots(opened bool, snapshots []store.TableSnapshot) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.opened, m.progress.Snapshots = opened, snapshots
	m.changed()
}

// wait notes what keeps the task from working, until it is healthy again.
func (m *Monitor) wait(what string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.progress.Waiting = cut(what, summaryBytesMax)
}

// healthy notes that the task has finished some records, of which it has written n, or is caught up.
func (m *Monitor) healthy(n int) {
	m.Written.Add(int64(n))
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == store.StateFailed {
		m.setStateLocked(store.StateRunning)
	}
	m.healthyAt, m.progress.Waiting = time.Now(), ""
	if n > 0 {
		m.progress.LastProgress = m.healthyAt.UnixMilli()
	}
}
