package recordcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/display"
	"github.com/moldau/moldau/internal/cli/recordview"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/admin/records"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/record"
)

// pollInterval is the longest that cat waits for records before it checks anything else.
const pollInterval = 500 * time.Millisecond

// A consumer prints the records of a set of ranges. It belongs to one goroutine.
//
// The franz-go client retries or hides much that cat has to act on: it waits for ever for a lost
// broker or leader, skips empty batches without a trace, and ignores partitions that it was not given.
// So the consumer polls in short steps and asks the brokers itself in between.
type consumer struct {
	conn    *remote.Brokers
	flags   *catFlags
	printer *recordview.Printer
	warn    func(string)
	ranges  readRanges
	ids     map[string]kadm.TopicID // of the topics that the ranges belong to

	bar      *display.ProgressBar
	selector recordview.Selector
	pattern  *regexp.Regexp // of --regex, or nil
	group    *groupMember   // nil without --group
	untilMs  *int64         // the first timestamp that is left out, or nil

	client       *kgo.Client
	prober       *kgo.Client // for other requests, which would queue behind the client's long polls
	printed      int64
	printedBytes int64
	scanned      int64 // the records within the ranges, printed or not
	mostLeft     int64 // the offsets that a full progress bar stands for
	lastRecord   time.Time
	quietSince   time.Time            // when the last record came or a broker was last found alive
	stalledSince time.Time            // since when -e has failed to query an unread partition, or zero
	missingSince map[string]time.Time // of topics that were deleted
	timestamps   timestampFixer
	unreadable   map[topicPartition]bool // those that were warned of, and have had no record since
}

// run prints records until there is a reason to stop.
func (c *consumer) run(ctx context.Context) error {
	if c.done() {
		return nil
	}
	defer c.selector.Summarize()
	defer c.bar.Clear()
	// Cancelling it fails the client's requests, so that Close does not wait for a lost coordinator.
	lifetime, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	var err error
	if c.client, err = c.conn.Dial(ctx, append(c.options(), kgo.WithContext(lifetime))...); err != nil {
		return err
	}
	defer kclient.CloseAfterLeaving(c.client)
	if c.group != nil {
		defer abandon()
		defer c.leave(ctx)
	}
	if c.prober, err = c.conn.Dial(ctx, kgo.BrokerMaxReadBytes(remote.MaxBatchBytes)); err != nil {
		return err
	}
	defer c.prober.Close()
	if !c.flags.committed() {
		c.printer.Marker = &recordview.TransactionMarker{
			Ctx: ctx, Client: c.prober, Timeout: remote.DeliveryTimeout(c.conn.Timeout), TopicIDs: c.ids, Warn: c.warn,
			Advice: "--isolation committed prints only committed records",
		}
	}
	return c.loop(ctx)
}

func (c *consumer) options() []kgo.Opt {
	opts := []kgo.Opt{
		kgo.KeepControlRecords(), kgo.FetchMaxWait(pollInterval), kgo.FetchIsolationLevel(c.flags.isolationLevel()),
		kgo.BrokerMaxReadBytes(remote.MaxBatchBytes), kgo.KeepRetryableFetchErrors(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), // the default resumes by timestamp, which can skip records
	}
	opts = append(opts, kclient.Consumer()...)
	if c.group == nil {
		return append(opts, kgo.ConsumePartitions(c.ranges.offsets()))
	}
	// The client notices added partitions when it refreshes its metadata.
	opts = append(opts, kgo.ConsumeTopics(slices.Collect(maps.Keys(c.ids))...), kgo.MetadataMaxAge(5*watchInterval))
	return append(opts, c.group.options()...)
}

// followsPattern reports whether topics come and go while cat runs.
func (c *consumer) followsPattern() bool { return c.pattern != nil && !c.flags.exitAtEnd }

func (c *consumer) loop(ctx context.Context) (err error) {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	var watched []string // none stands for all
	if !c.followsPattern() {
		watched = slices.Collect(maps.Keys(c.ids))
	}
	updates := watchTopics(watching, c.prober, watched, c.conn.Timeout)
	c.quietSince, c.missingSince = time.Now(), make(map[string]time.Time)
	for err == nil && !c.done() && ctx.Err() == nil {
		select {
		case topics := <-updates:
			err = c.follow(topics)
		default:
			err = c.poll(ctx)
		}
		if flushErr := c.printer.Out.Flush(); flushErr != nil {
			return flushErr
		}
		if c.group != nil {
			if commitErr := c.commit(ctx); commitErr != nil {
				return errors.Join(err, commitErr)
			}
		}
		c.showProgress()
	}
	switch {
	case ctx.Err() == nil || c.done():
		return err
	case c.flags.bounded():
		return command.ErrInterrupted
	}
	return nil
}

// done reports whether -n or -e is satisfied.
func (c *consumer) done() bool {
	return c.countReached() || c.flags.exitAtEnd && c.ranges.left() == 0 && (c.group == nil || c.group.settled)
}

func (c *consumer) showProgress() {
	if !c.bar.OnTerminal() || !c.flags.bounded() {
		return
	}
	text := fmt.Sprintf("%d records, %s", c.printed, prose.Bytes(c.printedBytes))
	if c.scanned > c.printed {
		text = fmt.Sprintf("%d of %d records match", c.printed, c.scanned)
	}
	if c.flags.count > 0 {
		c.bar.Set(c.printed, c.flags.count, text)
		return
	}
	left := c.ranges.left()
	c.mostLeft = max(c.mostLeft, left)
	c.bar.Set(c.mostLeft-left, c.mostLeft, text)
}

func (c *consumer) countReached() bool { return c.flags.count > 0 && c.printed >= c.flags.count }

// poll prints the next records, and finds out why if there are none.
func (c *consumer) poll(ctx context.Context) error {
	polling, cancel := context.WithTimeout(ctx, pollInterval)
	defer cancel()
	fetches := c.client.PollFetches(polling)
	if c.group != nil {
		c.group.apply(c)
	}
	if err := c.fetchError(fetches); err != nil {
		return err
	}
	scanned := c.scanned
	if err := c.print(ctx, fetches); err != nil {
		return err
	}
	if !fetches.Empty() {
		c.quietSince = time.Now()
	} else if kerr.IsRetriable(fetches.Err()) {
		<-polling.Done() // the client would fetch again without a pause
	}
	if c.scanned > scanned {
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
		session, _ := errors.AsType[*kgo.ErrGroupSession](err)
		switch {
		case session != nil:
			errs = append(errs, c.sessionError(session))
		case topic == "" && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)): // the poll ended
		case errors.Is(err, kerr.UnknownTopicID): // deleted or recreated: follow finds out which
		case kerr.IsRetriable(err):
			c.warnOfUnreadable(topicPartition{topic, partition}, err)
		case lost && !c.flags.exitAtEnd:
			c.printer.Marker.Forget()
			c.warn(fmt.Sprintf("the broker lost records of %s-%d below offset %d; continuing at offset %d", topic, partition, loss.ConsumedTo, loss.ResetTo))
		case errors.Is(err, kgo.ErrMaxDecompress):
			errs = append(errs, fmt.Errorf("reading %s-%d: %w with --partition and --from", topic, partition, kclient.Explain(err)))
		case strings.Contains(err.Error(), "invalid large response size"):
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
			delete(c.unreadable, topicPartition{p.Topic, p.Partition})
			c.skipDeleted(p.Topic, p.Partition, min(p.LogStartOffset, p.Records[0].Offset))
		}
	})
	scanned := c.scanned
	for r := range fetches.RecordsAll() {
		rr := c.ranges[r.Topic][r.Partition]
		if rr != nil && c.flags.exitAtEnd && r.Offset >= rr.end {
			c.finishRange(r, rr)
			continue
		}
		if err := c.printRecord(ctx, r); err != nil {
			return err
		}
		if rr != nil {
			rr.next = max(rr.next, r.Offset+1)
		}
		if c.group != nil {
			c.group.handled[topicPartition{r.Topic, r.Partition}] = r
		}
		if c.countReached() {
			break
		}
	}
	if c.scanned > scanned {
		c.lastRecord = time.Now()
	}
	return nil
}

// finishRange stops fetching a partition that has returned a record beyond its range.
func (c *consumer) finishRange(r *kgo.Record, rr *readRange) {
	rr.next = max(rr.next, rr.end)
	// A group may assign the partition anew, at an earlier offset.
	if !rr.paused && c.flags.untilGiven && c.group == nil {
		rr.paused = true
		c.client.PauseFetchPartitions(map[string][]int32{r.Topic: {r.Partition}})
	}
}

// printRecord prints r, unless it is a transaction marker or --where rejects it.
func (c *consumer) printRecord(ctx context.Context, r *kgo.Record) error {
	if r.Attrs.IsControl() {
		return nil
	}
	if c.printer.Timestamps || c.selector.Timestamps || c.untilMs != nil {
		if err := c.timestamps.fix(ctx, c.prober, c.conn.Timeout, r); err != nil {
			return err
		}
	}
	c.scanned++
	if c.untilMs != nil && r.Timestamp.UnixMilli() >= *c.untilMs {
		return nil
	}
	if selected, err := c.selector.Selects(r); !selected {
		return err
	}
	c.printed++
	c.printedBytes += int64(records.Size(r))
	return c.printer.Print(r)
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
	if time.Since(c.quietSince) < c.conn.Timeout {
		return nil
	}
	err := c.conn.Ping(ctx, c.client)
	for until := time.Now().Add(c.conn.Timeout); err != nil && ctx.Err() == nil && time.Now().Before(until); {
		time.Sleep(remote.PingPause)
		err = c.conn.Ping(ctx, c.client)
	}
	if err != nil {
		return c.conn.Unreachable(c.conn.Addrs, err)
	}
	c.quietSince = time.Now()
	return nil
}

// checkUnread advances the unread ranges over offsets that hold no records any more. It fails once a
// partition has been unavailable for twice --timeout.
func (c *consumer) checkUnread(ctx context.Context) error {
	began := time.Now()
	err := c.conn.Administer(ctx, c.prober, func(ctx context.Context, adm *kadm.Client) error {
		for topic, partitions := range c.ranges.unread() {
			starts, err := listOffsets(ctx, adm.ListStartOffsets, []string{topic}, partitions)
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
	case time.Since(c.stalledSince) >= 2*c.conn.Timeout:
		return err
	}
	return nil
}

// skipCompacted advances a range over offsets whose records were compacted away or aborted, and
// reports whether there is a record left to read in it.
func (c *consumer) skipCompacted(ctx context.Context, topic string, partition int32) (bool, error) {
	rr := c.ranges[topic][partition]
	reader := kclient.Reader{
		Client: c.prober, Topic: topic, Partition: partition, TopicID: c.ids[topic], Committed: c.flags.committed(), Markers: true,
	}
	first, err := reader.First(ctx, rr.next, rr.end)
	_, refused := errors.AsType[*budget.Error](err)
	switch {
	case err == nil:
		rr.next = max(rr.next, first)
		return rr.next < rr.end, nil
	case refused, errors.Is(err, kclient.ErrUnreadable), errors.Is(err, kclient.ErrChecksum), errors.Is(err, record.ErrCorrupt):
		return true, nil // the client will deliver or report it
	case errors.Is(err, kerr.OffsetNotAvailable):
		return true, nil // a transaction is open, or a new leader has not caught up
	}
	c.warnOfUnreadable(topicPartition{topic, partition}, err)
	return false, unreadableError(topicPartition{topic, partition}, err)
}
