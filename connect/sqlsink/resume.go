package sqlsink

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

func (s *sink) Resume(ctx context.Context) (map[connect.TopicPartition]int64, error) {
	if err := s.connected(ctx, s.claim); err != nil {
		return nil, fmt.Errorf("claiming the offsets in table %s: %w", s.offsets.table, err)
	}
	s.delivered = map[connect.TopicPartition]int64{}
	for tp, stored := range s.offsets.stored {
		if stored.Offset >= 0 {
			s.delivered[tp] = stored.Offset
		}
		if slices.ContainsFunc(stored.Targets, func(t target) bool { return t.Event }) {
			s.eventTopics[tp.Topic] = true
		}
	}
	return maps.Clone(s.delivered), nil
}

// claim takes over the task's partitions.
func (s *sink) claim(ctx context.Context) error {
	if err := s.offsets.prepare(ctx, &s.catalog); err != nil {
		return err
	}
	rows, err := s.offsets.all(ctx, s.db)
	if err != nil {
		return err
	}
	s.inherited = s.offsets.stateless || slices.ContainsFunc(rows, func(row offsetsRow) bool { return row.state.Inherited })
	unproven, err := s.unproven(ctx, rows)
	if err != nil {
		return err
	}
	err = s.commit(ctx, func() (_ states, err error) {
		claimed := states{}
		for _, tp := range slices.SortedFunc(slices.Values(s.task.Partitions), comparePartitions) {
			claimed[tp], err = s.offsets.claim(ctx, s.db, tp, func(row offsetsRow) (*state, error) {
				row.state.Unproven = row.next < 0 && (row.state.Unproven || unproven[tp])
				return row.state.adopt(row.next, s.task.Topics[tp.Topic].ID)
			})
			if err != nil {
				return nil, err
			}
		}
		return claimed, nil
	})
	if err != nil {
		return err
	}
	for _, topic := range s.orderedTopics() {
		if err := s.offsets.own(ctx, s.db, topicRow(topic)); err != nil {
			return err
		}
	}
	_, err = s.followTruncations(ctx)
	return err
}

// unproven returns the partitions that have no row, and that will resume at the consumer group's
// offset. Either another connector wrote their earlier records, or this database never got them.
func (s *sink) unproven(ctx context.Context, rows []offsetsRow) (map[connect.TopicPartition]bool, error) {
	missing := map[connect.TopicPartition]bool{}
	for _, tp := range s.task.Partitions {
		missing[tp] = true
	}
	for _, row := range rows {
		delete(missing, row.TopicPartition)
	}
	if len(missing) == 0 || s.task.Config["consumer.override.auto.offset.reset"] == "latest" {
		return nil, nil
	}
	committed, err := groupOffsets(ctx, &s.task.Connector)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(missing, func(tp connect.TopicPartition, _ bool) bool { return !committed[tp] })
	if len(missing) > 0 {
		s.logger.Warn(unprovenWarning, "partitions", len(missing))
	}
	return missing, nil
}

const unprovenWarning = "the database has no offsets of this connector, but its consumer group has, so earlier records are not written; " +
	"if the database is new or was restored from a backup, " + resetAdvice

// groupOffsets returns the partitions for which the connector's consumer group has passed a record.
func groupOffsets(ctx context.Context, c *connect.Connector) (map[connect.TopicPartition]bool, error) {
	if len(c.ClientOptions) == 0 {
		return nil, nil
	}
	client, err := kgo.NewClient(c.ClientOptions...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	group := cmp.Or(c.Config["consumer.override.group.id"], "connect-"+c.Name)
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, connect.Retriable(fmt.Errorf("reading the offsets of group %q: %w", group, err))
	}
	committed := map[connect.TopicPartition]bool{}
	offsets.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At > 0 {
			committed[connect.TopicPartition{Topic: o.Topic, Partition: o.Partition}] = true
		}
	})
	return committed, nil
}

// alterOffsets implements Plugin.AlterOffsets. Taking over the rows fences a task that still runs.
func alterOffsets(ctx context.Context, connector *connect.Connector, next map[connect.TopicPartition]int64) error {
	s, err := openSink(&connect.SinkTask{Task: connect.Task{Connector: *connector}})
	if err != nil {
		return err
	}
	defer s.disconnect()
	if err := s.connected(ctx, func(ctx context.Context) error { return s.alterOffsets(ctx, next) }); err != nil {
		return fmt.Errorf("changing the offsets in table %s: %w", s.offsets.table, err)
	}
	return nil
}

func (s *sink) alterOffsets(ctx context.Context, next map[connect.TopicPartition]int64) error {
	if err := s.offsets.prepare(ctx, &s.catalog); err != nil {
		return err
	}
	if next == nil {
		rows, err := s.offsets.find(ctx, s.db, " WHERE connector = ?", cell(s.offsets.connector))
		if err != nil {
			return err
		}
		next = map[connect.TopicPartition]int64{}
		for _, row := range rows {
			next[row.TopicPartition] = -1
		}
	}
	return s.transaction(ctx, func() error {
		for _, tp := range slices.SortedFunc(maps.Keys(next), comparePartitions) {
			_, err := s.offsets.claim(ctx, s.db, tp, func(row offsetsRow) (*state, error) { return row.state.alteredTo(next[tp]), nil })
			if err != nil {
				return err
			}
		}
		return nil
	})
}
