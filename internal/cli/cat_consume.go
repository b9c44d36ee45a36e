package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// pollInterval is the longest that cat waits for records before it looks at anything else.
	pollInterval = 500 * time.Millisecond
	// pingPause is between two looks for a broker that does not answer.
	pingPause = 200 * time.Millisecond
)

// A consumer prints the records of a set of ranges. It belongs to one goroutine.
//
// The franz-go client retries or hides much that cat has to act on: it waits for ever for a lost
// broker or leader, skips empty batches without a trace, and ignores partitions that it was not given.
// So the consumer polls in short steps and asks the brokers itself in between.
type consumer struct {
	conn    *clientFlags
	flags   *catFlags
	printer *recordPrinter
	warn    func(string)
	ranges  readRanges
	ids     map[string]kadm.TopicID // of the topics that the ranges belong to

	client       *kgo.Client
	prober       *kgo.Client // for other requests, which would queue behind the client's long polls
	printed      int64
	quietSince   time.Time            // when the last record came or a broker was last found alive
	stalledSince time.Time            // since when -e has failed to query an unread partition, or zero
	missingSince map[string]time.Time // of topics that were deleted
	timestamps   timestampFixer
}

// run prints records until there is a reason to stop.
func (c *consumer) run(ctx context.Context) error {
	if c.done() {
		return nil
	}
	var err error
	c.client, err = c.conn.dial(ctx, kgo.ConsumePartitions(c.ranges.offsets()), kgo.KeepControlRecords(), kgo.FetchMaxWait(pollInterval),
		kgo.BrokerMaxReadBytes(maxBatchBytes), kgo.MaxDecompressBatchBytes(maxBatchBytes), kgo.FetchIsolationLevel(c.flags.isolationLevel()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())) // the default resumes by timestamp, which can skip records
	if err != nil {
		return err
	}
	defer c.client.Close()
	if c.prober, err = c.conn.dial(ctx, kgo.BrokerMaxReadBytes(maxBatchBytes)); err != nil {
		return err
	}
	defer c.prober.Close()
	return c.loop(ctx)
}

func (c *consumer) loop(ctx context.Context) (err error) {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	updates := watchTopics(watching, c.prober, slices.Collect(maps.Keys(c.ranges)), c.conn.timeout)
	c.quietSince, c.missingSince = time.Now(), make(map[string]time.Time)
	for err == nil && !c.done() && ctx.Err() == nil {
		select {
		case topics := <-updates:
			err = c.follow(topics)
		default:
			err = c.poll(ctx)
		}
		if flushErr := c.printer.out.Flush(); flushErr != nil {
			return flushErr
		}
	}
	switch {
	case ctx.Err() == nil || c.done():
		return err
	case c.flags.exitAtEnd || c.flags.count > 0:
		return errInterrupted
	}
	return nil
}

// done reports whether -n or -e is satisfied.
func (c *consumer) done() bool {
	return c.countReached() || c.flags.exitAtEnd && len(c.ranges.unread()) == 0
}

func (c *consumer) countReached() bool { return c.flags.count > 0 && c.printed >= c.flags.count }

// poll prints the next records, and finds out why if there are none.
func (c *consumer) poll(ctx context.Context) error {
	polling, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	fetches := c.client.PollFetches(polling)
	if err := c.fetchError(fetches); err != nil {
		return err
	}
	printed := c.printed
	if err := c.print(ctx, fetches); err != nil {
		return err
	}
	if !fetches.Empty() {
		c.quietSince = time.Now()
	} else if errors.Is(fetches.Err(), kerr.UnknownTopicID) {
		<-polling.Done() // the client would fetch again without a pause
	}
	if c.printed > printed {
		c.stalledSince = time.Time{}
		return nil
	}
	if err := c.checkBrokers(ctx); err != nil || !c.flags.exitAtEnd {
		return err
	}
	return c.checkUnread(ctx)
}

// fetchError returns the errors of a poll that end the command, and warns of the others.
func (c *consumer) fetchError(fetches kgo.Fetches) error {
	var errs []error
	fetches.EachError(func(topic string, partition int32, err error) {
		loss, lost := errors.AsType[*kgo.ErrDataLoss](err)
		switch {
		case topic == "" && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)): // the poll ended
		case errors.Is(err, kerr.UnknownTopicID): // deleted or recreated: follow finds out which
		case lost && !c.flags.exitAtEnd:
			c.warn(fmt.Sprintf("the broker lost records of %s-%d below offset %d; continuing at offset %d", topic, partition, loss.ConsumedTo, loss.ResetTo))
		case errors.Is(err, kgo.ErrMaxDecompress), strings.Contains(err.Error(), "invalid large response size"):
			errs = append(errs, fmt.Errorf("reading %s-%d: a record batch is larger than 1 GiB, the most that cat reads; start after it with --partition and --from", topic, partition))
		default:
			errs = append(errs, fmt.Errorf("reading %s-%d: %w", topic, partition, err))
		}
	})
	return errors.Join(errs...)
}

// print prints the fetched records that are within the ranges, up to -n.
func (c *consumer) print(ctx context.Context, fetches kgo.Fetches) error {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) > 0 {
			c.skipDeleted(p.Topic, p.Partition, min(p.LogStartOffset, p.Records[0].Offset))
		}
	})
	for r := range fetches.RecordsAll() {
		beyond := c.ranges.read(r.Topic, r.Partition, r.Offset)
		if r.Attrs.IsControl() || c.flags.exitAtEnd && beyond {
			continue
		}
		if c.printer.timestamps {
			if err := c.timestamps.fix(ctx, c.prober, c.conn.timeout, r); err != nil {
				return err
			}
		}
		if err := c.printer.print(r); err != nil {
			return err
		}
		if c.printed++; c.countReached() {
			break
		}
	}
	return nil
}

// skipDeleted moves a range up to the partition's log start offset.
func (c *consumer) skipDeleted(topic string, partition int32, logStart int64) {
	if rr := c.ranges[topic][partition]; rr != nil && rr.next < logStart && (!c.flags.exitAtEnd || rr.next < rr.end) {
		c.warn(fmt.Sprintf("offsets %d to %d of %s-%d were deleted before they could be read", rr.next, logStart-1, topic, partition))
		rr.next = logStart
	}
}

// checkBrokers fails if, after --timeout without records, no broker responds for another --timeout.
// That leaves a broker the time to restart.
func (c *consumer) checkBrokers(ctx context.Context) error {
	if time.Since(c.quietSince) < c.conn.timeout {
		return nil
	}
	err := c.conn.ping(ctx, c.client)
	for until := time.Now().Add(c.conn.timeout); err != nil && ctx.Err() == nil && time.Now().Before(until); {
		time.Sleep(pingPause)
		err = c.conn.ping(ctx, c.client)
	}
	if err != nil {
		return c.conn.unreachable(c.conn.brokers, err)
	}
	c.quietSince = time.Now()
	return nil
}

// checkUnread advances the unread ranges over offsets that hold no records any more. It fails once a
// partition has been unavailable for twice --timeout.
func (c *consumer) checkUnread(ctx context.Context) error {
	began := time.Now()
	err := c.conn.administer(ctx, c.prober, func(ctx context.Context, admin *kadm.Client) error {
		for topic, partitions := range c.ranges.unread() {
			starts, err := listOffsets(ctx, admin.ListStartOffsets, []string{topic}, partitions)
			if err != nil {
				return err
			}
			for _, partition := range partitions {
				c.skipDeleted(topic, partition, starts[topic][partition].Offset)
				if waiting, err := c.skipCompacted(ctx, topic, partition); err != nil || waiting {
					return err // if there are records, the client is about to deliver them
				}
			}
		}
		return nil
	})
	switch {
	case err == nil:
		c.stalledSince = time.Time{}
	case c.stalledSince.IsZero():
		c.stalledSince = began
	case time.Since(c.stalledSince) >= 2*c.conn.timeout:
		return err
	}
	return nil
}

// skipCompacted advances a range over offsets whose records were compacted away or aborted, and
// reports whether there is a record left to read in it.
func (c *consumer) skipCompacted(ctx context.Context, topic string, partition int32) (bool, error) {
	for rr := c.ranges[topic][partition]; rr.next < rr.end; {
		raw, err := fetchOnce(ctx, c.prober, topic, partition, rr.next, c.flags.committed())
		if err != nil {
			return false, fmt.Errorf("partition %d of topic %q cannot be read now (%s)", partition, topic, kafkaName(err))
		}
		opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: rr.next, IsolationLevel: c.flags.isolationLevel()}
		fetched, next := kgo.ProcessFetchPartition(opts, raw, kgo.DefaultDecompressor(), nil)
		switch {
		case fetched.Err != nil:
			return true, nil // the client will report it
		case len(fetched.Records) > 0:
			next = fetched.Records[0].Offset
		case len(raw.RecordBatches) == 0 && c.flags.committed():
			next = raw.LastStableOffset
		case len(raw.RecordBatches) == 0:
			next = raw.HighWatermark
		}
		if next <= rr.next {
			return true, nil
		}
		rr.next = next
	}
	return false, nil
}
