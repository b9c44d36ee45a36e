package diverge

import (
	"context"
	"fmt"
	"strconv"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

// OffsetHeader is the last header of a saved record. It has the record's former offset, in decimal.
const OffsetHeader = "moldau.link.offset"

// Cut is the end of a log that the other side lacks. No transaction is open in the log.
type Cut struct {
	Log
	// Diverges is the first offset to be cut, and End the log's end.
	Diverges, End ids.Offset
	// Unstable is at or below the first offset of each transaction that the other side has aborted for want
	// of its marker.
	Unstable ids.Offset

	// Theirs is the other side's log. Its copy ended at Copied, and it ends at TheirEnd now.
	Theirs           Log
	Copied, TheirEnd ids.Offset
}

// Lost calls each for the committed records that the other side lacks: those that are cut, and the earlier
// ones of transactions whose markers are cut.
func (c Cut) Lost(ctx context.Context, each func(*record.Record) error) error {
	if c.Diverges >= c.End {
		return nil
	}
	from := max(c.Start, min(c.Unstable, c.Diverges))
	ended := make(map[ids.ProducerID]ids.Offset) // the offset after each producer's last marker that stays
	err := c.walk(ctx, from, c.Diverges, false, func(b record.Batch, _ *record.Record) error {
		if b.Attributes().Control() {
			ended[b.ProducerID()] = b.NextOffset()
		}
		return nil
	})
	if err != nil {
		return err
	}
	return c.walk(ctx, from, c.End, true, func(b record.Batch, r *record.Record) error {
		if r.Offset >= c.Diverges || b.Attributes().Transactional() && r.Offset >= ended[b.ProducerID()] {
			return each(r)
		}
		return nil
	})
}

// Save appends the lost records to a log that ends at end, and returns how many it has then. It goes on after
// those that an earlier attempt has saved. The log's client must write to the partitions that records name.
func (c Cut) Save(ctx context.Context, to Log, end ids.Offset) (saved int64, err error) {
	last, err := lastSaved(ctx, to, end)
	if err != nil {
		return 0, err
	}
	// A failure cancels the rest, so that what is saved has no hole.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var written atomic.Int64
	err = c.Lost(ctx, func(r *record.Record) error {
		if r.Offset <= last {
			return nil
		}
		view := kgo.Record{Topic: to.Topic, Partition: to.Partition}
		kclient.View(&view, r)
		out := kclient.Clone(&view)
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: OffsetHeader, Value: strconv.AppendInt(nil, int64(r.Offset), 10)})
		to.Client.Produce(ctx, out, func(_ *kgo.Record, err error) {
			if err != nil {
				cancel(fmt.Errorf("writing to %s: %w", to.Topic, err))
				return
			}
			written.Add(1)
		})
		saved++
		return context.Cause(ctx)
	})
	if err == nil {
		err = to.Client.Flush(ctx)
	}
	if cause := context.Cause(ctx); cause != nil {
		return 0, cause
	}
	if err == nil && written.Load() != saved {
		err = fmt.Errorf("only %d of %d records were written to %s", written.Load(), saved, to.Topic)
	}
	return int64(end) + saved, err
}

// lastSaved returns the former offset of the last record of a log that ends at end, or -1 if it is empty.
func lastSaved(ctx context.Context, l Log, end ids.Offset) (ids.Offset, error) {
	last := int64(ids.NoOffset)
	err := l.walk(ctx, max(0, end-1), end, false, func(_ record.Batch, r *record.Record) (err error) {
		if last, err = strconv.ParseInt(string(r.LastHeader(OffsetHeader)), 10, 64); err != nil {
			return fmt.Errorf("topic %s has a record that the link has not written; delete that topic", l.Topic)
		}
		return nil
	})
	return ids.Offset(last), err
}
