package debugcmd

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

func (c *bucketCommands) cat() *cobra.Command {
	var output command.OutputFlag
	var view recordview.Flags
	var from string
	var count int64
	cmd := &cobra.Command{
		Use:   "cat TOPIC[:PARTITION]",
		Short: "Print the committed records of a topic in a bucket",
		Long: `Print the records of a topic in a bucket as moldau cat does, one partition after another. Aborted and deleted
records are left out. Values are printed as they are stored, without decoding them.

A partition stops at an object that cannot be read, and the exit status is then 1. To read what follows, look
up the next segment with moldau debug bucket segments, and give its base offset with --from.`,
		Example: "  moldau debug bucket cat orders -o json --url file:///mnt/tiered",
		Args:    command.Args(1, 1, "one topic"),
	}
	command.AddPositionFlag(cmd, &from, "from", "where to begin in each partition")
	cmd.Flags().Int64VarP(&count, "count", "n", 0, "exit after this many records")
	cmd.Flags().StringVarP(&view.Format, "format", "f", "", `output format of a record, as in moldau cat (default "%v\n")`)
	output.Add(cmd, "text", "json")
	return c.runs(cmd, func(r *bucketReader, args []string) error {
		if cmd.Flags().Changed("count") && count <= 0 {
			return command.Usagef("--count must be at least 1")
		}
		at, err := command.ParsePosition("--from", cmp.Or(from, "start"), time.Now())
		if err != nil {
			return err
		}
		printer, err := view.NewPrinter(c.env.Stdout, &output)
		if err != nil {
			return err
		}
		p := &remotePrinter{reader: r, printer: printer, at: at, left: cmp.Or(count, math.MaxInt64)}
		err = r.eachLog(args, p.printLog)
		return errors.Join(err, cmp.Or(p.writeErr, printer.Out.Flush()))
	})
}

// A remotePrinter prints the committed records of remote logs.
type remotePrinter struct {
	reader   *bucketReader
	printer  *recordview.Printer
	at       admin.Position
	left     int64 // records
	writeErr error
}

func (p *remotePrinter) printLog(l *remoteLog) error {
	switch {
	case l.commit.Detached:
		p.reader.env.Warn(fmt.Sprintf("%s has no records in the bucket, because tiering was turned off", l))
	case l.end < l.commit.Backfill:
		p.reader.env.Warn(fmt.Sprintf("%s is incomplete: it ends at offset %d, and had reached %d when tiering was turned on", l, l.end, l.commit.Backfill))
	}
	from, err := l.lowerBound(p.at)
	if p.at.Kind == admin.AtTime {
		var first foundRecord
		first, err = p.reader.locate(l, p.at)
		from = first.Offset
	}
	if err != nil {
		return err
	}
	for batch, err := range p.reader.scan(l, from, math.MinInt64) {
		if err == nil && !batch.aborted && !batch.Attributes().Control() {
			err = p.printBatch(l, batch, from)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *remotePrinter) printBatch(l *remoteLog, batch scannedBatch, from ids.Offset) error {
	for r, err := range batch.Records() {
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", batch.key, batch.position, err)
		}
		if r.Offset < from {
			continue
		}
		p.writeErr = p.printer.Print(clientRecord(l, batch.Batch, &r))
		if p.left--; p.left == 0 || p.writeErr != nil {
			return errEnough
		}
	}
	return nil
}

// clientRecord returns a record as a consumer would receive it.
func clientRecord(l *remoteLog, batch record.Batch, r *record.Record) *kgo.Record {
	converted := &kgo.Record{
		Topic:         l.commit.Topic,
		Partition:     l.commit.Partition.Number,
		Offset:        int64(r.Offset),
		Timestamp:     time.UnixMilli(r.Timestamp),
		Key:           r.Key,
		Value:         r.Value,
		LeaderEpoch:   int32(batch.LeaderEpoch()),
		ProducerID:    int64(batch.ProducerID()),
		ProducerEpoch: int16(batch.ProducerEpoch()),
	}
	for h := range r.Headers() {
		converted.Headers = append(converted.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
	return converted
}
