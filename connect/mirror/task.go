package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	pollTimeout = 250 * time.Millisecond
	// saveInterval is how often an index that keeps changing is stored.
	saveInterval = 10 * time.Second
	// adminTimeout bounds one round of requests about topics or groups.
	adminTimeout = time.Minute
)

// A task mirrors its share of the partitions. Poll reads them; two goroutines beside it watch the
// topics and commit the offsets of groups.
type task struct {
	cfg            *config
	logger         *slog.Logger
	id, count      int
	source, target *kgo.Client // target is nil in a dry run
	watcher        *watcher
	lag            *prometheus.GaugeVec

	stored     map[connect.TopicPartition]stored // of the partitions that are not open yet
	partitions map[connect.TopicPartition]*partition
	applied    *listing
	reading    atomic.Pointer[[]*partition] // for the group syncer
	records    []connect.Record             // for reuse
	sweptAt    time.Time

	stop       context.CancelFunc
	background sync.WaitGroup
}

func newTask(ctx context.Context, st *connect.SourceTask) (connect.Source, error) {
	cfg, err := parseConfig(&st.Connector)
	if err != nil {
		return nil, err
	}
	t := &task{cfg: cfg, logger: st.Logger, id: st.ID, count: st.Count, partitions: map[connect.TopicPartition]*partition{}}
	ctx, t.stop = context.WithCancel(ctx)
	if err := t.open(ctx, st); err != nil {
		return nil, errors.Join(classify(err), t.Close())
	}
	t.background.Go(func() { t.watcher.run(ctx) })
	if cfg.syncGroups && !st.DryRun {
		syncer := &groupSyncer{
			cfg: cfg, logger: t.logger, source: t.watcher.source, target: t.watcher.target, targetOptions: st.ClientOptions,
			partitions: func() []*partition { return *t.reading.Load() },
		}
		t.background.Go(func() { syncer.run(ctx) })
	}
	return t, nil
}

func (t *task) open(ctx context.Context, st *connect.SourceTask) (err error) {
	if t.stored, err = decodeOffsets(st, t.cfg.sourceAlias); err != nil {
		return err
	}
	own := []kgo.Opt{kgo.ClientID(fmt.Sprintf("mirror-%s-%d", st.Name, st.ID)), kclient.Logger(st.Logger)}
	if t.source, err = kgo.NewClient(slices.Concat(t.cfg.source, own, kclient.Consumer())...); err != nil {
		return fmt.Errorf("the %s* settings do not fit together: %w", sourcePrefix, err)
	}
	t.watcher = newWatcher(t.cfg, &st.Task, kadm.NewClient(t.source))
	if !st.DryRun {
		if t.target, err = kgo.NewClient(slices.Concat(st.ClientOptions, own)...); err != nil {
			return err
		}
		t.watcher.target = kadm.NewClient(t.target)
	}
	t.lag = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "moldau_connect_mirror_lag_offsets", Help: "How far the mirror was behind the end of a source partition at its last fetch.",
	}, []string{"topic", "partition"})
	first := t.watcher.refresh(ctx)
	if first.err != nil {
		return first.err
	}
	if err := t.apply(first); err != nil || st.Metrics == nil {
		return err
	}
	return st.Metrics.Register(t.lag)
}

// classify marks the errors that may pass by themselves.
func classify(err error) error {
	if kclient.Transient(err) || errors.Is(err, context.DeadlineExceeded) {
		return connect.Retriable(err)
	}
	return err
}

func (t *task) Close() error {
	t.stop()
	t.background.Wait()
	for _, client := range []*kgo.Client{t.source, t.target} {
		if client != nil {
			client.Close()
		}
	}
	return nil
}

// apply starts to read the partitions of a listing, and stops reading those that it lacks.
func (t *task) apply(l *listing) error {
	var reading []*partition
	added := map[string]map[int32]kgo.Offset{}
	for _, listed := range l.topics {
		for number := range listed.partitions {
			if owner(listed.name, number, t.count) != t.id {
				continue
			}
			p, err := t.partition(listed, number)
			if err != nil {
				return err
			}
			if reading = append(reading, p); !p.reading {
				if added[listed.name] == nil {
					added[listed.name] = map[int32]kgo.Offset{}
				}
				added[listed.name][number], p.reading = p.start(), true
			}
		}
	}
	for tp, p := range t.partitions {
		if _, listed := l.topics[tp.Topic]; p.reading && !listed {
			t.logger.Error("the source topic is gone; records from this offset on were not mirrored, if it had any",
				"topic", tp.Topic, "partition", tp.Partition, "offset", max(0, p.position.next))
			t.source.PurgeTopicsFromConsuming(tp.Topic)
			t.lag.DeletePartialMatch(prometheus.Labels{"topic": tp.Topic})
			p.reading = false
		}
	}
	if len(added) > 0 {
		t.source.AddConsumePartitions(added)
	}
	t.applied = l
	t.reading.Store(&reading)
	return nil
}

// partition returns a partition of a listed topic, which it opens if it is new.
func (t *task) partition(listed topic, number int32) (p *partition, err error) {
	tp := connect.TopicPartition{Topic: listed.name, Partition: number}
	switch p = t.partitions[tp]; {
	case p == nil:
	case differ(p.topic.id, listed.id):
		return nil, p.lost("the topic was deleted and created again")
	case differ(p.topic.targetID, listed.targetID):
		return nil, fmt.Errorf("target topic %q was deleted; to copy the earlier records again, reset the connector's offsets", listed.target)
	default:
		return p, nil
	}
	from, ok := t.stored[tp]
	if !ok {
		from.position = noPosition
	}
	if p, err = newPartition(t.cfg, listed, number, from, t.logger); err == nil {
		t.partitions[tp] = p
		delete(t.stored, tp)
	}
	return p, err
}

func (t *task) Poll(ctx context.Context) (connect.Batch, error) {
	latest := t.watcher.latest.Load()
	outage := classify(latest.err)
	if outage != nil && !connect.IsRetriable(outage) {
		return connect.Batch{}, outage
	}
	if outage == nil && latest != t.applied {
		if err := t.apply(latest); err != nil {
			return connect.Batch{}, err
		}
	}
	clear(t.records)
	b := builder{provenance: t.cfg.provenance, records: t.records[:0]}
	if err := t.fetch(ctx, &b); err != nil {
		return connect.Batch{}, err
	}
	t.records = b.records
	batch := connect.Batch{Records: b.records, Offsets: t.saveIndexes(b.offsets)}
	if len(b.parts) > 0 && !t.cfg.transformed {
		batch.Done = b.parts.done
	}
	if len(batch.Offsets) == 0 {
		// The client retries fetches in silence, so only the watcher knows that the source is down.
		return connect.Batch{}, outage
	}
	return batch, nil
}

// fetch adds what the source has to b. Its errors are not retriable: positions may have advanced.
func (t *task) fetch(ctx context.Context, b *builder) (err error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	t.source.PollRecords(ctx, t.cfg.pollRecordsMax).EachPartition(func(f kgo.FetchTopicPartition) {
		p := t.partitions[connect.TopicPartition{Topic: f.Topic, Partition: f.Partition}]
		if err == nil && f.Err != nil {
			err = t.fetchError(p, f)
		}
		if err != nil || len(f.Records) == 0 {
			return
		}
		if err = p.checkContinuity(f.Records[0].Offset, f.LogStartOffset); err == nil {
			b.add(p, f.Records)
			t.lag.WithLabelValues(f.Topic, strconv.Itoa(int(f.Partition))).Set(float64(max(0, f.HighWatermark-p.position.next)))
		}
	})
	return err
}

// fetchError returns the error that ends the task, or nil. p is nil if f concerns no partition.
func (t *task) fetchError(p *partition, f kgo.FetchTopicPartition) error {
	truncated, _ := errors.AsType[*kgo.ErrDataLoss](f.Err)
	switch {
	case errors.Is(f.Err, context.DeadlineExceeded) || errors.Is(f.Err, context.Canceled):
		return nil
	case p != nil && truncated != nil:
		return p.lost(fmt.Sprintf("the log was truncated to offset %d, so the target has records that the source has lost", truncated.ResetTo))
	case p != nil && errors.Is(f.Err, kerr.OffsetOutOfRange):
		return p.lost("the log does not have that offset; its records were deleted before they were mirrored, or it was truncated")
	case kclient.Transient(f.Err):
		t.watcher.hurry() // the topic may be gone
		return nil
	}
	return fmt.Errorf("partition %d of source topic %q: %w", f.Partition, f.Topic, kclient.Explain(f.Err))
}

// saveIndexes appends the indexes that are due to offsets.
func (t *task) saveIndexes(offsets []connect.SourceOffset) []connect.SourceOffset {
	now := time.Now()
	if now.Sub(t.sweptAt) < pollTimeout {
		return offsets
	}
	t.sweptAt = now
	for _, p := range t.partitions {
		offsets = p.save(offsets, now.Add(-min(saveInterval, t.cfg.groupsInterval)))
	}
	return offsets
}
