package store

import (
	"context"

	"github.com/moldau/moldau/connect"
)

// markVersion is that of the format of a Mark. Marks of a later one are ignored.
const markVersion = 1

// wholeTopic is the partition of a topic's own Mark.
const wholeTopic = -1

// A Mark is what the worker remembers of a topic or partition that a connector uses. Unlike a
// group's offset, it outlives both the group and the topic.
type Mark struct {
	TopicID string
	// Partitions, of a topic that a sink reads, is how many it had before the sink began to read it.
	// Of a source's topic, it is how many the source spreads its keys over.
	Partitions int
	// Offset, of a partition, is one that the sink has reached. Epoch is the leader epoch of the
	// record before it, or -1.
	Offset int64
	Epoch  int32
	// EpochLimit, of a partition, is one more than its leader epoch when the sink was opened, or 0.
	EpochLimit int32
	// Note, of a partition, is what the sink itself wants remembered.
	Note string
}

// TopicKey returns the key of a topic's own Mark.
func TopicKey(topic string) connect.TopicPartition {
	return connect.TopicPartition{Topic: topic, Partition: wholeTopic}
}

// Marks are those of one connector. They are kept as the offsets of a name that no connector can have.
type Marks struct {
	offsets *Offsets
	owner   string
}

// SinkMarks returns the marks of the sink with a consumer group.
func (o *Offsets) SinkMarks(group string) Marks { return Marks{offsets: o, owner: "\tsink:" + group} }

// SourceMarks returns the marks of a source.
func (o *Offsets) SourceMarks(name string) Marks { return Marks{offsets: o, owner: "\tsource:" + name} }

// Read returns all marks that were written before the call.
func (m Marks) Read(ctx context.Context) (map[connect.TopicPartition]Mark, error) {
	stored, err := Read(ctx, m.owner, m.offsets)
	marks := map[connect.TopicPartition]Mark{}
	for _, s := range stored {
		if number(s.Offset["version"]) > markVersion {
			continue
		}
		topic, _ := s.Partition["topic"].(string)
		id, _ := s.Offset["topic_id"].(string)
		note, _ := s.Offset["note"].(string)
		marks[connect.TopicPartition{Topic: topic, Partition: int32(number(s.Partition["partition"]))}] = Mark{
			TopicID:    id,
			Partitions: int(number(s.Offset["partitions"])),
			Offset:     number(s.Offset["offset"]),
			Epoch:      int32(number(s.Offset["epoch"])),
			EpochLimit: int32(number(s.Offset["epoch_limit"])),
			Note:       note,
		}
	}
	return marks, err
}

func number(v any) int64 {
	n, _ := v.(int64)
	return n
}

// Write stores marks, and deletes those that are nil.
func (m Marks) Write(ctx context.Context, marks map[connect.TopicPartition]*Mark) error {
	var changes []connect.SourceOffset
	for key, mark := range marks {
		change := connect.SourceOffset{Partition: map[string]any{"topic": key.Topic, "partition": key.Partition}}
		switch {
		case mark == nil:
		case key.Partition == wholeTopic:
			change.Offset = map[string]any{"version": markVersion, "topic_id": mark.TopicID, "partitions": mark.Partitions}
		default:
			change.Offset = map[string]any{"version": markVersion, "topic_id": mark.TopicID, "offset": mark.Offset, "epoch": mark.Epoch, "epoch_limit": mark.EpochLimit}
			if mark.Note != "" {
				change.Offset["note"] = mark.Note
			}
		}
		changes = append(changes, change)
	}
	if len(changes) == 0 {
		return nil
	}
	return m.offsets.Write(ctx, m.owner, changes)
}

// Clear deletes all marks.
func (m Marks) Clear(ctx context.Context) error {
	marks, err := m.Read(ctx)
	if err != nil {
		return err
	}
	deleted := map[connect.TopicPartition]*Mark{}
	for key := range marks {
		deleted[key] = nil
	}
	return m.Write(ctx, deleted)
}

func (m Marks) resetOwner() string { return "\treset" + m.owner }

// NoteReset records that a user deletes offsets of the connector. Clear leaves that.
func (m Marks) NoteReset(ctx context.Context) error {
	note := connect.SourceOffset{Partition: map[string]any{"reset": true}, Offset: map[string]any{"version": markVersion}}
	return m.offsets.Write(ctx, m.resetOwner(), []connect.SourceOffset{note})
}

// WasReset reports whether NoteReset was ever called.
func (m Marks) WasReset(ctx context.Context) (bool, error) {
	notes, err := Read(ctx, m.resetOwner(), m.offsets)
	return len(notes) > 0, err
}
