package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/debezium"
)

// A truncate event is in one partition, and concerns all. The task that reads it empties the table
// and stores the event's position in the topic's row, in one transaction. Every other transaction
// shares a lock on that row, and commits only if its partitions have followed that truncation: from
// then on they skip earlier events, and they replay the later ones that they had written.

// errTruncated says that a topic has a truncation that the task has yet to follow.
var errTruncated = errors.New("the table was truncated")

// topicRow names the row of the offsets table that has a topic's latest truncation.
func topicRow(topic string) connect.TopicPartition {
	return connect.TopicPartition{Topic: topic, Partition: -1}
}

// ordered reports whether a topic's truncations are applied by position, rather than by offset.
func (s *sink) ordered(topic string) bool {
	return s.truncates && !s.offsets.stateless && s.task.Topics[topic].Partitions > 1
}

func (s *sink) orderedTopics() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.task.Topics)), func(topic string) bool { return !s.ordered(topic) })
}

func unordered(topic string, cause error) error {
	return fmt.Errorf("the events in the partitions of topic %q cannot be ordered around a truncation: %w; "+
		"capture the table anew into a topic with one partition, and empty the copy", topic, cause)
}

// latestTruncation reads a topic's row. lock is the end of the statement.
func (s *sink) latestTruncation(ctx context.Context, topic, lock string) (truncation, error) {
	rows, err := s.offsets.find(ctx, s.db, ofPartition+lock, s.offsets.key(topicRow(topic))...)
	switch {
	case err != nil:
		return truncation{}, err
	case len(rows) == 0:
		return truncation{}, fmt.Errorf("the row of topic %q in table %s was deleted; this task must restart", topic, s.offsets.table)
	case rows[0].state.TopicID != s.task.Topics[topic].ID:
		return truncation{}, nil
	}
	return rows[0].state.Truncation, nil
}

// checkTruncations returns errTruncated unless the partitions have followed their topics' latest
// truncations. It keeps out later ones until the transaction ends.
func (s *sink) checkTruncations(ctx context.Context, next states) error {
	latest := map[string]truncation{}
	for _, tp := range slices.SortedFunc(maps.Keys(next), comparePartitions) {
		if !s.ordered(tp.Topic) {
			continue
		}
		if _, read := latest[tp.Topic]; !read {
			t, err := s.latestTruncation(ctx, tp.Topic, s.dialect.shareLock)
			if err != nil {
				return err
			}
			latest[tp.Topic] = t
		}
		if t := latest[tp.Topic]; t != (truncation{}) && t != next[tp].Truncation {
			return errTruncated
		}
	}
	return nil
}

// followTruncations brings the task's partitions up to their topics' latest truncations. It reports
// whether an offset has gone back.
func (s *sink) followTruncations(ctx context.Context) (rewound bool, _ error) {
	next := states{}
	for _, topic := range s.orderedTopics() {
		latest, err := s.latestTruncation(ctx, topic, "")
		if err != nil {
			return false, err
		}
		for tp, stored := range s.offsets.stored {
			if tp.Topic != topic || latest == (truncation{}) || stored.Truncation == latest {
				continue
			}
			if next[tp], err = stored.follow(latest); err != nil {
				return false, unordered(topic, err)
			}
			rewound = rewound || next[tp].Offset < stored.Offset
		}
	}
	if len(next) == 0 {
		return false, nil
	}
	return rewound, s.commit(ctx, func() (states, error) { return next, s.offsets.advance(ctx, s.db, next) })
}

// catchUp is followTruncations for a running task, which can go back only by restarting.
func (s *sink) catchUp(ctx context.Context) error {
	rewound, err := s.followTruncations(ctx)
	if err == nil && rewound {
		err = errors.New("a truncation from another partition has deleted later rows too; this task must restart to write them again")
	}
	return err
}

// truncateFirst applies the truncations by position among some records. Doing so before the other
// records spares their replay.
func (s *sink) truncateFirst(ctx context.Context, records []connect.Record) error {
	for i := range records {
		r := &records[i]
		if !s.ordered(r.Origin.Topic) || s.written(r) {
			continue
		}
		if op, _, ok := debezium.Event(r.Value.Value); !ok || op != "t" {
			continue
		}
		if err := s.truncate(ctx, r); err != nil {
			return fmt.Errorf("applying the truncation in topic %q: %w", r.Origin.Topic, err)
		}
		if err := s.catchUp(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *sink) truncate(ctx context.Context, r *connect.Record) error {
	topic := r.Origin.Topic
	if err := s.read(r, &s.row); err != nil {
		return err
	}
	if err := s.row.position.Check(); err != nil {
		return unordered(topic, err)
	}
	event := truncation{position: s.row.position, Source: s.row.source}
	if _, err := s.admit(ctx, r); err != nil {
		return err
	}
	name, err := s.tableAt(s.destination(r))
	if err != nil {
		return err
	}
	return s.commitTruncation(ctx, topic, name, event)
}

// commitTruncation empties a table, unless this or a later truncation has done so.
func (s *sink) commitTruncation(ctx context.Context, topic string, name tableName, event truncation) error {
	t, err := s.db.describe(ctx, name)
	if err != nil {
		return err
	}
	deletion := change{op: opTruncate, table: t}
	if t != nil {
		if deletion.role, err = s.roleFor(ctx, t, true); err != nil {
			return err
		}
		if err := s.db.setReplica(ctx, deletion.role == roleReplica); err != nil {
			return err
		}
	}
	return s.transaction(ctx, func() error {
		latest, err := s.latestTruncation(ctx, topic, " FOR UPDATE")
		if err != nil {
			return err
		}
		if latest != (truncation{}) {
			later, err := latest.Before(event.position)
			if err != nil {
				return unordered(topic, err)
			}
			if !later {
				return nil
			}
		}
		if err := s.empty(ctx, name, deletion); err != nil {
			return err
		}
		_, err = s.offsets.claim(ctx, s.db, topicRow(topic), func(offsetsRow) (*state, error) {
			return &state{Version: stateVersion, Offset: -1, TopicID: s.task.Topics[topic].ID, Truncation: event}, nil
		})
		return err
	})
}

// empty applies a truncation. If its table was missing, another task may have created it since.
func (s *sink) empty(ctx context.Context, name tableName, deletion change) (err error) {
	if deletion.table == nil {
		if deletion.table, err = s.db.describe(ctx, name); deletion.table == nil {
			return err
		}
	}
	return apply(ctx, s.db, []change{deletion})
}

// superseded reports whether a truncation by position has done all that the record in s.row would do.
func (s *sink) superseded(r *connect.Record) (bool, error) {
	topic := r.Origin.Topic
	if !s.row.event || s.row.op == opNone {
		return false, nil
	}
	if s.row.op == opTruncate {
		if !s.ordered(topic) && s.task.Topics[topic].Partitions > 1 {
			return false, fmt.Errorf("a truncation in topic %q, which has several partitions, needs another column in the offsets table; as its owner, run: %s", topic, s.offsets.migration())
		}
		return s.ordered(topic), nil
	}
	latest := &s.offsets.stored[r.Origin.TopicPartition].Truncation
	if latest.position == (position{}) {
		return false, nil
	}
	before, err := s.row.position.Before(latest.position)
	if err == nil && before && s.row.source != latest.Source {
		err = fmt.Errorf("the topic has the events of both %s and %s", s.row.source, latest.Source)
	}
	if err != nil {
		return false, unordered(topic, fmt.Errorf("partition %d, offset %d: %w", r.Origin.Partition, r.Origin.Offset, err))
	}
	return before, nil
}
