package debugcmd

import (
	"bufio"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// listedPartition is a partition as list -o json prints it.
type listedPartition struct {
	Topic       string      `json:"topic"`
	TopicID     ids.TopicID `json:"topic_id"`
	Partition   int32       `json:"partition"`
	State       string      `json:"state"`
	StartOffset ids.Offset  `json:"start_offset"`
	EndOffset   ids.Offset  `json:"end_offset"`
	Segments    int64       `json:"segments"`
	SizeBytes   int64       `json:"size_bytes"`
	Generation  int64       `json:"generation"`
}

func (c *bucketCommands) list() *cobra.Command {
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "list [TOPIC[:PARTITION]]",
		Short: "List the topics and partitions in a bucket",
		Long: `List the partitions in a bucket, with their offsets and sizes. The state is tiered; backfilling, while the
records from before tiering was turned on are being uploaded; or disabled.`,
		Example: "  moldau debug bucket list --url s3://lake/kafka",
		Args:    command.Args(0, 1, "at most one topic"),
	}
	output.Add(cmd, "table", "json")
	return c.runs(cmd, func(r *bucketReader, args []string) error {
		listed := []listedPartition{}
		err := r.eachLog(args, func(l *remoteLog) error {
			listed = append(listed, newListedPartition(l))
			return nil
		})
		if err != nil && len(listed) == 0 {
			return err
		}
		slices.SortStableFunc(listed, func(a, b listedPartition) int { return strings.Compare(a.Topic, b.Topic) })
		if output.JSON() {
			return errors.Join(display.PrintJSON(c.env.Stdout, listed), err)
		}
		table := display.NewTable(c.env.Stdout, "TOPIC", "ID", "PARTITION", "STATE", "START", "END", "SEGMENTS", "SIZE")
		for _, p := range listed {
			table.Row(p.Topic, p.TopicID, p.Partition, p.State, p.StartOffset, p.EndOffset, p.Segments, display.BytesText(&p.SizeBytes))
		}
		return errors.Join(table.Flush(), err)
	})
}

func newListedPartition(l *remoteLog) listedPartition {
	segments, bytes := l.manifest.Size()
	return listedPartition{
		Topic:       l.commit.Topic,
		TopicID:     l.commit.Partition.Topic,
		Partition:   l.commit.Partition.Number,
		State:       l.state(),
		StartOffset: l.start,
		EndOffset:   l.end,
		Segments:    segments,
		SizeBytes:   bytes,
		Generation:  l.commit.Generation,
	}
}

// listedSegment is a segment as segments -o json prints it.
type listedSegment struct {
	Partition      int32      `json:"partition"`
	BaseOffset     ids.Offset `json:"base_offset"`
	LastOffset     ids.Offset `json:"last_offset"`
	Records        int64      `json:"records"`
	SizeBytes      int64      `json:"size_bytes"`
	MaxTimestampMs int64      `json:"max_timestamp_ms"`
	UploadedMs     int64      `json:"uploaded_ms"`
	Key            string     `json:"key"`
}

func (c *bucketCommands) segments() *cobra.Command {
	var output command.OutputFlag
	cmd := &cobra.Command{
		Use:   "segments TOPIC[:PARTITION]",
		Short: "List the segments of a topic in a bucket",
		Long: `List the segments of a topic in a bucket, with the keys of their objects. The number of records includes
aborted ones and transaction markers. With -o json, each segment is one line.`,
		Example: "  moldau debug bucket segments orders:0 --config server.properties",
		Args:    command.Args(1, 1, "one topic"),
	}
	output.Add(cmd, "table", "json")
	return c.runs(cmd, func(r *bucketReader, args []string) error {
		if output.JSON() {
			out := bufio.NewWriter(c.env.Stdout)
			encoder := json.NewEncoder(out)
			err := r.eachSegment(args, func(s listedSegment) error { return encoder.Encode(s) })
			return errors.Join(out.Flush(), err)
		}
		table := display.NewTable(c.env.Stdout, "PARTITION", "BASE", "LAST", "RECORDS", "SIZE", "MAX TIMESTAMP", "KEY")
		rows := 0
		err := r.eachSegment(args, func(s listedSegment) error {
			table.Row(s.Partition, s.BaseOffset, s.LastOffset, s.Records, display.BytesText(&s.SizeBytes), display.TimeText(s.MaxTimestampMs), s.Key)
			rows++
			return nil
		})
		if err != nil && rows == 0 {
			return err
		}
		return errors.Join(table.Flush(), err)
	})
}

func (r *bucketReader) eachSegment(args []string, visit func(listedSegment) error) error {
	return r.eachLog(args, func(l *remoteLog) error {
		for s, err := range r.Segments(r.ctx, l.manifest, l.start) {
			if err != nil {
				return err
			}
			err = visit(listedSegment{
				Partition:      l.commit.Partition.Number,
				BaseOffset:     s.Base,
				LastOffset:     s.End - 1,
				Records:        s.Records,
				SizeBytes:      s.Bytes,
				MaxTimestampMs: s.MaxTimestamp,
				UploadedMs:     s.UploadedMs,
				Key:            l.commit.Partition.ObjectName(s),
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
