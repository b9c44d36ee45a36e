package sqlsink

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
)

// checkBeginning looks for what a copy lacks, if the record in s.row is its first event of a partition.
func (s *sink) checkBeginning(ctx context.Context, r *connect.Record, name tableName) error {
	switch stored := s.offsets.stored[r.Origin.TopicPartition]; {
	case !s.row.event || stored.Offset > 0:
		return nil
	case stored.Unproven && stored.Offset < 0:
		return s.checkFilled(ctx, name)
	case r.Origin.Offset == 0:
		return nil
	}
	start, err := logStart(ctx, &s.task.Connector, r.Origin.TopicPartition)
	if start > 0 {
		s.logger.Error("the topic's first events were deleted, so the copy lacks the rows that have not changed since; "+
			"have the source send them with moldau connect snapshot",
			"table", s.dialect.quoteTable(name), "source", s.row.source.String(), "topic", r.Origin.Topic, "partition", r.Origin.Partition, "start", start)
	}
	return err
}

// checkFilled returns an error if a copy that resumes at the group's offset cannot have the earlier events.
func (s *sink) checkFilled(ctx context.Context, name tableName) error {
	t, err := s.db.describe(ctx, name)
	if err != nil {
		return err
	}
	if t != nil {
		rows, err := s.db.query(ctx, "SELECT 1 FROM "+t.quoted+" LIMIT 1")
		if connect.IsRetriable(err) {
			return err
		}
		if err != nil || len(rows) > 0 { // a user who only inserts may not look
			return nil
		}
	}
	return fmt.Errorf("table %s is missing or empty: %s", s.dialect.quoteTable(name), unprovenWarning)
}

// logStart returns how many records retention or a request has deleted. Compaction leaves it as it is.
func logStart(ctx context.Context, c *connect.Connector, tp connect.TopicPartition) (int64, error) {
	if len(c.ClientOptions) == 0 {
		return 0, nil
	}
	client, err := kgo.NewClient(c.ClientOptions...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, tp.Topic)
	start, _ := starts.Lookup(tp.Topic, tp.Partition)
	if err = cmp.Or(err, start.Err); err != nil {
		return 0, connect.Retriable(fmt.Errorf("reading where topic %q starts: %w", tp.Topic, err))
	}
	return start.Offset, nil
}
