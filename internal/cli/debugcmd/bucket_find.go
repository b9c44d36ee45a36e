package debugcmd

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// foundRecord is a result of find -o json. At the end of the log it has only a partition and an offset.
type foundRecord struct {
	Partition   int32      `json:"partition"`
	Offset      ids.Offset `json:"offset"`
	TimestampMs *int64     `json:"timestamp_ms,omitempty"`
	Key         string     `json:"key,omitempty"`
	Position    *int64     `json:"position,omitempty"`
}

func (c *bucketCommands) find() *cobra.Command {
	var output command.OutputFlag
	var text string
	cmd := &cobra.Command{
		Use:   "find TOPIC[:PARTITION] --at POSITION",
		Short: "Find the record at an offset or a time in a bucket",
		Long: `Find the first record at or after an offset or a time in each partition. Print its offset and timestamp, the
key of its object, and the byte at which its batch begins. As with a broker, that can be an aborted record
or a transaction marker. If there is none, the offset is the end of what is uploaded.`,
		Example: "  moldau debug bucket find orders --at 2026-01-31T12:00 --url s3://lake/kafka",
		Args:    command.Args(1, 1, "one topic"),
	}
	command.AddPositionFlag(cmd, &text, "at", "what to find")
	output.Add(cmd, "table", "json")
	return c.runs(cmd, func(r *bucketReader, args []string) error {
		if text == "" {
			return command.Usagef("give an offset or a time with --at")
		}
		at, err := command.ParsePosition("--at", text, time.Now())
		if err != nil {
			return err
		}
		var found []foundRecord
		err = r.eachLog(args, func(l *remoteLog) error {
			f, err := r.locate(l, at)
			if err == nil {
				found = append(found, f)
			}
			return err
		})
		if len(found) == 0 {
			return err
		}
		if output.JSON() {
			return errors.Join(display.PrintJSON(c.env.Stdout, found), err)
		}
		return errors.Join(c.printFound(found), err)
	})
}

func (c *bucketCommands) printFound(found []foundRecord) error {
	table := display.NewTable(c.env.Stdout, "PARTITION", "OFFSET", "TIMESTAMP", "BYTE", "KEY")
	for _, f := range found {
		if f.TimestampMs == nil {
			table.Row(f.Partition, f.Offset, "-", "-", "-")
		} else {
			table.Row(f.Partition, f.Offset, display.TimeText(*f.TimestampMs), *f.Position, f.Key)
		}
	}
	return table.Flush()
}

// lowerBound returns the offset below which a position cannot be.
func (l *remoteLog) lowerBound(at admin.Position) (ids.Offset, error) {
	switch o := ids.Offset(at.Value); {
	case at.Kind == admin.BeforeEnd:
		return max(l.start, l.end-o), nil
	case at.Kind != admin.AtOffset:
		return l.start, nil
	case o < l.start || o > l.end:
		return 0, fmt.Errorf("offset %d is not in the bucket, where the partition starts at %d and ends at %d", o, l.start, l.end)
	default:
		return o, nil
	}
}

// locate returns the first record at or after a position.
func (r *bucketReader) locate(l *remoteLog, at admin.Position) (foundRecord, error) {
	from, err := l.lowerBound(at)
	if err != nil {
		return foundRecord{}, err
	}
	since := int64(math.MinInt64)
	if at.Kind == admin.AtTime {
		since = at.Value
	}
	number := l.commit.Partition.Number
	for batch, err := range r.scan(l, from, since) {
		if err != nil {
			return foundRecord{}, err
		}
		offset, timestamp, found, err := batch.FindTimestamp(since, from)
		if err != nil {
			return foundRecord{}, fmt.Errorf("%s at byte %d: %w", batch.key, batch.position, err)
		}
		if found {
			return foundRecord{Partition: number, Offset: offset, TimestampMs: &timestamp, Key: batch.key, Position: &batch.position}, nil
		}
	}
	return foundRecord{Partition: number, Offset: l.end}, nil
}
