package link

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/link/compare"
	"github.com/moldau/moldau/internal/broker/link/copier"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	doubtInterval = 250 * time.Millisecond
	// doubtsAtOnce is how many partitions of one link are compared at a time.
	doubtsAtOnce = 4
	// After a comparison, a partition rests for doubtRest plus restPerComparison times as long as that took. A
	// promotion that waits for it shortens that to a tenth.
	doubtRest         = 2 * time.Second
	restPerComparison = 9
	// openRestMax bounds the pause between two looks at a transaction that stays open.
	openRestMax = 30 * time.Second
)

var (
	errNotCopying = errors.New("the topic is no longer being copied")
	errUndecided  = errors.New("the result depends on a transaction that is still open")
)

// A doubt is what the coordinator remembers about a partition that was copied across a gap.
type doubt struct {
	// goal is Doubted as it was first seen. The partition is compared once the copy has passed that, because
	// Doubted itself may stay ahead for as long as the copy lags.
	goal ids.Offset
	// No transaction that began below stable is open here. Unlike Checked, no operator can vouch for that.
	stable ids.Offset
	// stalled is when the last stable offset was first seen at stable.
	stalled time.Time

	running, failing bool
	ended            time.Time     // the last examination
	rest             time.Duration // after it
}

// An examination is one look at a doubted partition.
type examination struct {
	topic  *metadata.Topic
	number int32
	// markers is set to look for a purged marker. The records below end are compared, unless it is 0.
	markers bool
	end     ids.Offset

	took time.Duration
	err  error
}

// doubts belongs to the goroutine of resolveDoubts.
type doubts struct {
	link    *runner
	img     *metadata.Image
	doubted []*metadata.Topic // of img
	byKey   map[copier.Key]*doubt

	running  int
	workers  sync.WaitGroup
	finished chan *examination
	// checked has the comparisons that have found nothing, until Checked is committed.
	checked []*examination
}

// resolveDoubts commits LinkedPartition.Checked, or stops the topic, until ctx ends.
func (r *runner) resolveDoubts(ctx context.Context) {
	d := &doubts{link: r, byKey: make(map[copier.Key]*doubt), finished: make(chan *examination, doubtsAtOnce)}
	defer d.workers.Wait()
	for kclient.Sleep(ctx, doubtInterval) {
		d.follow(r.Image())
		d.examineDue(ctx)
		for len(d.finished) > 0 {
			d.finish(ctx, <-d.finished)
		}
		d.commit(ctx)
	}
}

func (d *doubts) follow(img *metadata.Image) {
	if img == d.img {
		return
	}
	d.img = img
	d.doubted = nil
	for t := range img.LinkedTopics(d.link.Name) {
		doubted := slices.ContainsFunc(t.Link.Partitions, func(p metadata.LinkedPartition) bool { return p.Doubted > 0 })
		if doubted && t.Link.State.Copies() && t.Link.SourceCluster == d.link.SourceCluster {
			d.doubted = append(d.doubted, t)
		}
	}
	for key, known := range d.byKey {
		if t, ok := img.TopicByID(key.Topic); !known.running && (!ok || !t.Link.State.Copies()) {
			delete(d.byKey, key)
		}
	}
}

// due returns the partitions that have rested, and that may have a stuck transaction or lack a comparison.
func (d *doubts) due() (due []*examination) {
	for _, t := range d.doubted {
		for i, stored := range t.Link.Partitions {
			if stored.Doubted == 0 {
				continue
			}
			e := &examination{topic: t, number: int32(i)}
			known := d.doubtOf(e)
			if known.goal <= stored.Checked {
				known.goal = stored.Doubted
			}
			rest := known.rest
			if t.Link.State == metadata.LinkDraining {
				rest /= 10
			}
			if !known.running && min(known.stable, stored.Checked) < stored.Doubted && time.Since(known.ended) >= rest {
				due = append(due, e)
			}
		}
	}
	slices.SortStableFunc(due, func(a, b *examination) int { return d.doubtOf(a).ended.Compare(d.doubtOf(b).ended) })
	return due
}

func (d *doubts) doubtOf(e *examination) *doubt {
	key := copier.Key{Topic: e.topic.ID, Partition: e.number}
	if d.byKey[key] == nil {
		d.byKey[key] = new(doubt)
	}
	return d.byKey[key]
}

func (e *examination) target() ids.TopicPartition {
	return ids.TopicPartition{Topic: e.topic.Name, Partition: e.number}
}

func (e *examination) whyDoubted() string {
	why := "the link was behind for longer than delete.retention.ms of the source"
	if stored := e.topic.Link.Partition(e.number); stored.Checked < stored.Cut {
		why += ", or compaction had replaced the key with a record that the failover lost"
	}
	return why
}

// examineDue starts the examinations that are due, for as long as workers become free within doubtInterval.
func (d *doubts) examineDue(ctx context.Context) {
	due := d.due()
	var partitions []ids.TopicPartition
	for _, e := range due {
		partitions = append(partitions, e.target())
	}
	stables := pair.ListOffsets(ctx, d.link.Target, partitions, pair.StableEnd)
	ends := pair.ListOffsets(ctx, d.link.Target, partitions, pair.End)
	timeout := time.After(4 * doubtInterval)
	for _, e := range due {
		stable, end := stables[e.target()], ends[e.target()]
		if stable.Err != nil || end.Err != nil || !d.doubtOf(e).plan(e, stable.Offset, end.Offset) {
			continue
		}
		if d.running == doubtsAtOnce {
			select {
			case done := <-d.finished:
				d.finish(ctx, done)
			case <-timeout:
				return
			}
		}
		d.running++
		d.doubtOf(e).running = true
		d.workers.Go(func() {
			began := time.Now()
			e.err = d.link.examine(ctx, e)
			e.took = time.Since(began)
			d.finished <- e
		})
	}
}

// plan sets what e is to do, given the offsets of the copy, and reports whether that is anything.
func (known *doubt) plan(e *examination, stable, end ids.Offset) bool {
	stored := e.topic.Link.Partition(e.number)
	if stable != known.stable || known.stalled.IsZero() {
		known.stable = stable
		known.stalled = time.Now()
	}
	blocked := stable < min(end, stored.Doubted)
	if decided := min(stable, stored.Doubted); end >= known.goal && decided > stored.Checked {
		e.end = decided
	}
	e.markers = blocked && (e.end > 0 || time.Since(known.stalled) >= doubtRest)
	return e.markers || e.end > 0
}

func (d *doubts) finish(ctx context.Context, e *examination) {
	d.running--
	known := d.doubtOf(e)
	known.running = false
	known.ended = time.Now()
	known.rest = doubtRest + restPerComparison*e.took
	switch {
	case e.err == nil && e.end > 0:
		d.checked = append(d.checked, e)
	case e.err == nil:
		known.rest = max(known.rest, min(time.Since(known.stalled), openRestMax))
	case errors.Is(e.err, errNotCopying) || ctx.Err() != nil:
		known.rest = 0
		return
	default:
		known.rest = doubtRest + e.took // most of which may have been a timeout
		if !known.failing {
			d.link.Logger.Warn("cannot check a linked partition for deletions that the source has purged; retrying",
				"partition", e.target().String(), "cause", e.err)
		}
	}
	known.failing = e.err != nil
}

func (d *doubts) commit(ctx context.Context) {
	byTopic := make(map[ids.TopicID][]*examination)
	var topics []ids.TopicID
	for _, e := range d.checked {
		if byTopic[e.topic.ID] == nil {
			topics = append(topics, e.topic.ID)
		}
		byTopic[e.topic.ID] = append(byTopic[e.topic.ID], e)
	}
	err := d.link.Update(ctx, topics, func(t *metadata.Topic, next *metadata.LinkedTopic) (changed bool) {
		for _, e := range byTopic[t.ID] {
			if p := &next.Partitions[e.number]; e.end > p.Checked && next.Turn == e.topic.Link.Turn {
				p.Checked = e.end
				changed = true
			}
		}
		return changed && next.ReadOnly()
	})
	if err == nil { // else the next round commits them
		d.checked = nil
	}
}

// examine carries out an examination, and stops the topic if it finds a difference. It returns nil only if it has not.
func (r *runner) examine(ctx context.Context, e *examination) error {
	if err := r.CheckSource(ctx); err != nil {
		return err
	}
	p := compare.Open(r.Pair, e.topic, e.number, func() (*throttle.Limiter, error) {
		if t, ok := r.Image().TopicByID(e.topic.ID); !ok || !t.Link.State.Copies() {
			return nil, errNotCopying
		}
		return r.copier.Limiter(), nil
	})
	stop := func(difference, otherwise string) error {
		cause := fmt.Sprintf("%s; %s; delete the topic here, and the link copies it anew, or %s", difference, e.whyDoubted(), otherwise)
		if err := r.Stop(ctx, e.topic.ID, cause); err != nil {
			return err
		}
		return errNotCopying
	}
	if e.markers {
		if stuck, err := p.PurgedMarker(ctx, true); err != nil {
			return err
		} else if stuck != "" {
			return stop(stuck, "abort the transaction and end the copy with moldau link failover --topics TOPIC")
		}
	}
	result, err := p.Compare(ctx, compare.Range{End: e.end, Compacted: true, Copying: true})
	switch {
	case len(result.Differences) > 0:
		return stop(result.Differences[0], "keep the difference with moldau link resume --force")
	case err == nil && result.Undecided:
		return errUndecided
	}
	return err
}
