package store

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/topiclog"
)

// Target is the state that a user wants a connector to be in.
type Target string

// The target states.
const (
	Started Target = "STARTED"
	Paused  Target = "PAUSED"
	Stopped Target = "STOPPED"
)

// A Connector is a stored connector.
type Connector struct {
	Config   map[string]string
	Revision int64 // the offset of its config record
	Target   Target
	Fence    Fence
	// StopReason is set if a worker, and not a user, has stopped the connector.
	StopReason string
	// OffsetsTopicID is the id of the worker's offset topic when a source last started, if it is known.
	OffsetsTopicID string
}

// A Fence records that all producers of a source's earlier configs are fenced (KIP-618).
type Fence struct {
	Offset int64 // of its record
	Tasks  int   // how many tasks may have producers since
}

// A Snapshot is the state of the config topic at one offset. It is immutable.
type Snapshot struct {
	Connectors map[string]Connector
	// Fences includes those of deleted connectors.
	Fences map[string]Fence
}

// A Restart is a request to restart a connector or its tasks.
type Restart struct {
	IncludeTasks bool `json:"include-tasks"`
	OnlyFailed   bool `json:"only-failed"`
	Task         *int `json:"task,omitempty"` // only this task, and not the connector
}

// ConfigEvents are called on the store's goroutine, and must not block. All but Changed are
// called only for requests that were written after the store was opened.
type ConfigEvents struct {
	Changed     func()
	Restart     func(connector string, r Restart)
	LoggerLevel func(logger, level string)
	Snapshot    func(connector string, m SnapshotMessage)
}

// Configs holds the connectors of a cluster of workers.
type Configs struct {
	*topiclog.Log
	events ConfigEvents
	writer *writer

	mu         sync.Mutex
	connectors map[string]Connector // with Config and Revision
	// Targets and fences can come before a config, and fences outlive it.
	targets       map[string]targetValue
	offsetsTopics map[string]string
	fences        map[string]Fence
	snapshot      *Snapshot // nil if it is out of date
	replayed      bool
	records       int64 // that are applied
}

// The prefixes of keys, before a connector's or logger's name.
const (
	connectorPrefix    = "connector-"
	targetPrefix       = "target-state-"
	fencePrefix        = "tasks-fencing-"
	restartPrefix      = "restart-connector-"
	loggerPrefix       = "logger-cluster-"
	offsetsTopicPrefix = "offsets-topic-"
	snapshotPrefix     = "snapshot-connector-"
)

// The values of records.
type (
	connectorValue struct {
		Properties map[string]*string `json:"properties"`
	}
	targetValue struct {
		State   Target `json:"state"` // PAUSED for a stopped connector
		StateV2 Target `json:"state.v2"`
		Reason  string `json:"reason,omitempty"`
	}
	offsetsTopicValue struct {
		Version int    `json:"version"`
		ID      string `json:"topic_id"`
	}
	fenceValue struct {
		Tasks int `json:"task-count"`
	}
	loggerValue struct {
		Level string `json:"level"`
	}
)

// OpenConfigs opens the config topic and reads it. All writers use transactionalID.
func OpenConfigs(ctx context.Context, t topiclog.Topic, transactionalID string, events ConfigEvents) (*Configs, error) {
	c := &Configs{events: events, connectors: map[string]Connector{}, targets: map[string]targetValue{}, fences: map[string]Fence{}, offsetsTopics: map[string]string{}}
	c.writer = newWriter(t, transactionalID)
	log, described, err := topiclog.Open(ctx, t, c.apply)
	if err != nil {
		return nil, err
	}
	c.Log = log
	if described.Partitions != 1 {
		err = fmt.Errorf("the config topic %q has %d partitions, so its records have no order; name a topic with one", t.Name, described.Partitions)
	} else {
		err = c.Sync(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	if described.Configs[encryptConfig] == "false" {
		if err := markSecret(ctx, t); err != nil {
			t.Logger.Info("cannot mark the config topic as secret; if the cluster is backed up, set "+encryptConfig+"=true on it", "topic", t.Name, "err", err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replayed = true
	return c, nil
}

// Snapshot returns what has been read so far.
func (c *Configs) Snapshot() *Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.snapshot == nil {
		c.snapshot = &Snapshot{maps.Clone(c.connectors), maps.Clone(c.fences)}
		for name, connector := range c.connectors {
			target := c.targets[name]
			connector.Target, connector.StopReason = cmp.Or(target.StateV2, target.State, Started), target.Reason
			connector.Fence, connector.OffsetsTopicID = c.fences[name], c.offsetsTopics[name]
			c.snapshot.Connectors[name] = connector
		}
	}
	return c.snapshot
}

// Empty reports whether no record has been read so far.
func (c *Configs) Empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.records == 0
}

// apply ignores the records with which Java's workers pass task configs and session keys.
func (c *Configs) apply(r *kgo.Record) error {
	c.mu.Lock()
	key, live := string(r.Key), c.replayed && r.Value != nil
	err := c.applyStateLocked(key, r)
	c.snapshot = nil
	c.records++
	c.mu.Unlock()

	if name, ok := strings.CutPrefix(key, restartPrefix); ok && live {
		var v Restart
		if err = json.Unmarshal(r.Value, &v); err == nil {
			c.events.Restart(name, v)
		}
	}
	if name, ok := strings.CutPrefix(key, loggerPrefix); ok && live {
		var v loggerValue
		if err = json.Unmarshal(r.Value, &v); err == nil {
			c.events.LoggerLevel(name, v.Level)
		}
	}
	if name, ok := strings.CutPrefix(key, snapshotPrefix); ok && live {
		var v SnapshotMessage
		if err = json.Unmarshal(r.Value, &v); err == nil && v.Version <= snapshotVersion {
			c.events.Snapshot(name, v)
		}
	}
	c.events.Changed()
	return err
}

func (c *Configs) applyStateLocked(key string, r *kgo.Record) error {
	if name, ok := strings.CutPrefix(key, connectorPrefix); ok {
		return set(c.connectors, name, r.Value, func(v connectorValue) Connector {
			config := map[string]string{}
			for setting, value := range v.Properties {
				if value != nil {
					config[setting] = *value
				}
			}
			return Connector{Config: config, Revision: r.Offset}
		})
	}
	if name, ok := strings.CutPrefix(key, targetPrefix); ok {
		return set(c.targets, name, r.Value, func(v targetValue) targetValue { return v })
	}
	if name, ok := strings.CutPrefix(key, offsetsTopicPrefix); ok {
		return set(c.offsetsTopics, name, r.Value, func(v offsetsTopicValue) string { return v.ID })
	}
	if name, ok := strings.CutPrefix(key, fencePrefix); ok {
		return set(c.fences, name, r.Value, func(v fenceValue) Fence { return Fence{r.Offset, v.Tasks} })
	}
	return nil
}

// set stores what convert makes of a record's value under key, or deletes key for a tombstone.
func set[K comparable, Value, Stored any](m map[K]Stored, key K, text []byte, convert func(Value) Stored) error {
	if text == nil {
		delete(m, key)
		return nil
	}
	var v Value
	if err := json.Unmarshal(text, &v); err != nil {
		return err
	}
	m[key] = convert(v)
	return nil
}

// A Change is a record for the config topic.
type Change struct {
	key   string
	value []byte
}

// PutConnector stores a connector's config.
func PutConnector(name string, config map[string]string) Change {
	v := connectorValue{map[string]*string{}}
	for setting, value := range config {
		v.Properties[setting] = &value
	}
	return Change{connectorPrefix + name, encode(v)}
}

// DeleteConnector removes a connector. Its offsets stay.
func DeleteConnector(name string) []Change {
	return []Change{{key: connectorPrefix + name}, {key: targetPrefix + name}, {key: offsetsTopicPrefix + name}}
}

// PutTarget sets a connector's target state.
func PutTarget(name string, target Target) Change {
	v := targetValue{State: target, StateV2: target}
	if target == Stopped {
		v.State = Paused
	}
	return Change{targetPrefix + name, encode(v)}
}

// PutStop stops a connector for a reason, which is shown until its target state is set again.
func PutStop(name, reason string) Change {
	return Change{targetPrefix + name, encode(targetValue{State: Paused, StateV2: Stopped, Reason: reason})}
}

// PutOffsetsTopic records the id of the topic that a source keeps its offsets in.
func PutOffsetsTopic(name, id string) Change {
	return Change{offsetsTopicPrefix + name, encode(offsetsTopicValue{Version: 1, ID: id})}
}

// PutFence records that a source's earlier producers are fenced, and how many may start now.
func PutFence(name string, tasks int) Change {
	return Change{fencePrefix + name, encode(fenceValue{tasks})}
}

// PutRestart asks the workers that run a connector or its tasks to restart them.
func PutRestart(name string, r Restart) Change { return Change{restartPrefix + name, encode(r)} }

// PutLoggerLevel asks all running workers to set the level of a logger.
func PutLoggerLevel(logger, level string) Change {
	return Change{loggerPrefix + logger, encode(loggerValue{level})}
}
