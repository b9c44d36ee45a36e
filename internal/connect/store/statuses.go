package store

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/topiclog"
)

// An ID names a task, or with Task set to -1 the connector itself.
type ID struct {
	Connector string `json:"connector"`
	Task      int    `json:"task"`
}

// ConnectorID returns the ID of a connector itself.
func ConnectorID(name string) ID { return ID{name, -1} }

// IsConnector reports whether id names no task.
func (id ID) IsConnector() bool { return id.Task < 0 }

// Compare orders IDs by connector, then task.
func (id ID) Compare(o ID) int {
	if id.Connector != o.Connector {
		return strings.Compare(id.Connector, o.Connector)
	}
	return id.Task - o.Task
}

// State is the state of a connector or task.
type State string

// The states.
const (
	StateUnassigned State = "UNASSIGNED"
	StateRunning    State = "RUNNING"
	StatePaused     State = "PAUSED"
	StateStopped    State = "STOPPED"
	StateFailed     State = "FAILED"
	StateRestarting State = "RESTARTING"
)

// A Status is what a worker reports of a connector or task.
type Status struct {
	State      State    `json:"state"`
	Trace      string   `json:"trace,omitempty"`
	WorkerID   string   `json:"worker_id"`
	Generation int32    `json:"generation"`
	Version    string   `json:"version,omitempty"`
	Progress   Progress `json:"progress,omitzero"`
	// Opened says that a source's plugin is open, so that Progress has its snapshots.
	Opened bool `json:"opened,omitempty"`
	// NoticeRevision is that of the config to which the notice in Progress belongs.
	NoticeRevision int64 `json:"notice_revision,omitempty"`
}

// Unassigned returns the status of the task once it has left its worker. The next one recalls the notice.
func (s Status) Unassigned() Status {
	return Status{
		State:          StateUnassigned,
		WorkerID:       s.WorkerID,
		Generation:     s.Generation,
		Progress:       Progress{}.WithNotices(s.Progress.Notices()),
		NoticeRevision: s.NoticeRevision,
	}
}

// Equal reports whether two statuses are the same.
func (s Status) Equal(o Status) bool { return reflect.DeepEqual(s, o) }

// Progress is what a task's status has beyond Kafka's. Times are milliseconds since 1970, and counts
// begin when the task comes to its worker or gets a new config.
type Progress struct {
	Records       int64  `json:"records" doc:"Records written to Kafka or handed to the sink"`
	FailedRecords int64  `json:"failed_records" doc:"Records left out under errors.tolerance=all"`
	LastProgress  int64  `json:"last_progress,omitempty" doc:"When records were last written"`
	Stalled       bool   `json:"stalled" doc:"The task has neither made progress nor been caught up for errors.stall.timeout.ms"`
	Waiting       string `json:"waiting,omitempty" doc:"What keeps a running task from working, such as an error that is being retried"`
	Failures      int64  `json:"failures" doc:"How often the task has failed"`
	LastFailure   string `json:"last_failure,omitempty" doc:"The cause of the last failure, which stays after a restart"`
	LastFailureAt int64  `json:"last_failure_at,omitempty"`
	RestartAt     int64  `json:"restart_at,omitempty" doc:"When a failed task is restarted"`

	MissedRecords  int64    `json:"missed_records,omitempty" doc:"Offsets that a sink has passed under errors.missed.records=warn"`
	Notice         string   `json:"notice,omitempty" doc:"The last thing in 3 days that the task has gone on after, such as missed records"`
	NoticeAt       int64    `json:"notice_at,omitempty"`
	EarlierNotices []Notice `json:"earlier_notices,omitempty" doc:"Up to 9 other notices of those days, the latest first"`
	MissingTopics  []string `json:"missing_topics,omitempty" doc:"The topics of a sink that do not exist, or its pattern if none matches"`

	Snapshots []TableSnapshot `json:"snapshots,omitzero" doc:"Present while a source runs that takes snapshots on request"`
}

// A Notice is something that a task has gone on after.
type Notice struct {
	Text string `json:"text"`
	At   int64  `json:"at"`
}

// Notices returns the last notice and the earlier ones in a new slice.
func (p Progress) Notices() []Notice {
	if p.Notice == "" {
		return nil
	}
	return append([]Notice{{Text: p.Notice, At: p.NoticeAt}}, p.EarlierNotices...)
}

// WithNotices is the inverse of Notices.
func (p Progress) WithNotices(all []Notice) Progress {
	p.Notice, p.NoticeAt, p.EarlierNotices = "", 0, nil
	if len(all) > 0 {
		p.Notice, p.NoticeAt = all[0].Text, all[0].At
	}
	if len(all) > 1 {
		p.EarlierNotices = all[1:]
	}
	return p
}

// The prefixes of keys.
const (
	connectorStatusPrefix = "status-connector-"
	taskStatusPrefix      = "status-task-"
	topicStatusPrefix     = "status-topic-"
	topicStatusSeparator  = ":connector-"
)

// A TopicUse says that a connector has written or read a topic.
type TopicUse struct{ Connector, Topic string }

// Statuses holds the statuses of connectors and tasks, and the topics that they use.
type Statuses struct {
	*topiclog.Log

	mu       sync.Mutex
	statuses map[ID]Status
	uses     map[TopicUse]bool
}

// OpenStatuses opens the status topic.
func OpenStatuses(ctx context.Context, t topiclog.Topic) (s *Statuses, err error) {
	s = &Statuses{statuses: map[ID]Status{}, uses: map[TopicUse]bool{}}
	s.Log, _, err = topiclog.Open(ctx, t, s.apply)
	return s, err
}

func (s *Statuses) apply(r *kgo.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, same := string(r.Key), func(v Status) Status { return v }
	if name, ok := strings.CutPrefix(key, connectorStatusPrefix); ok {
		return set(s.statuses, ConnectorID(name), r.Value, same)
	}
	if rest, ok := strings.CutPrefix(key, taskStatusPrefix); ok {
		i := strings.LastIndex(rest, "-")
		if task, err := strconv.Atoi(rest[i+1:]); err == nil && i >= 0 {
			return set(s.statuses, ID{rest[:i], task}, r.Value, same)
		}
	}
	if rest, ok := strings.CutPrefix(key, topicStatusPrefix); ok {
		if topic, connector, ok := strings.Cut(rest, topicStatusSeparator); ok {
			return set(s.uses, TopicUse{connector, topic}, r.Value, func(struct{}) bool { return true })
		}
	}
	return errors.New("the key names no connector, task or topic")
}

// Get returns a status that has been read, or the zero value.
func (s *Statuses) Get(id ID) Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.statuses[id]
}

// All returns the statuses that have been read so far.
func (s *Statuses) All() map[ID]Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.statuses)
}

// Uses returns the uses of topics that have been read so far, in no order.
func (s *Statuses) Uses() []TopicUse {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.uses))
}

// HasUse reports whether a use of a topic is recorded.
func (s *Statuses) HasUse(use TopicUse) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.uses[use]
}

// A Report is a set of writes to the status topic.
type Report struct {
	Statuses map[ID]Status    // the zero Status deletes
	Used     map[TopicUse]int // with the task that used the topic
	Unused   []TopicUse
}

// Write writes a report and waits until it is applied here.
func (s *Statuses) Write(ctx context.Context, report Report) error {
	var records []*kgo.Record
	add := func(key string, value []byte) {
		records = append(records, &kgo.Record{Topic: s.Topic(), Key: []byte(key), Value: value})
	}
	for id, status := range report.Statuses {
		key := connectorStatusPrefix + id.Connector
		if !id.IsConnector() {
			key = taskStatusPrefix + id.Connector + "-" + strconv.Itoa(id.Task)
		}
		if status.Equal(Status{}) {
			add(key, nil)
		} else {
			add(key, encode(status))
		}
	}
	for use, task := range report.Used {
		add(use.key(), encode(map[string]any{"topic": map[string]any{
			"name": use.Topic, "connector": use.Connector, "task": task, "discoverTimestamp": time.Now().UnixMilli(),
		}}))
	}
	for _, use := range report.Unused {
		add(use.key(), nil)
	}
	if len(records) == 0 {
		return nil
	}
	return s.Append(ctx, records...)
}

func (u TopicUse) key() string {
	return topicStatusPrefix + u.Topic + topicStatusSeparator + u.Connector
}
