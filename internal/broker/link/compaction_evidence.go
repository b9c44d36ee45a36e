package link

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/broker/link/compare"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	evidenceInterval = time.Second
	// The source is asked about a topic less often the longer it has been watched, down to once in askPauseMax.
	// That also bounds the commits. If nothing is written to the topic, the pause grows on up to idlePauseMax.
	askPauseMax  = time.Minute
	idlePauseMax = 30 * time.Minute
	// scanBytesMax is how much of one partition a round scans, so that the others get their turn.
	scanBytesMax = 128 << 20
)

// evidence raises LinkedPartition.Compacted of the partitions that this broker leads. It belongs to one task.
type evidence struct {
	link   *runner
	img    *metadata.Image // that topics was made from
	topics map[ids.TopicID]*watchedTopic
}

type watchedTopic struct {
	*metadata.Topic
	partitions            map[int32]*watchedPartition
	since, written, asked time.Time
	failing               bool
}

// A watchedPartition lasts for one leader epoch, so the log that it has scanned is never cut.
type watchedPartition struct {
	*compare.Witnesses
	epoch ids.LeaderEpoch
}

func newEvidence(r *runner) *evidence { return &evidence{link: r} }

func (e *evidence) round(ctx context.Context) {
	e.follow(e.link.Image())
	var raised []ids.TopicID
	for id, t := range e.topics {
		if t.failing && !t.isDue() {
			continue
		}
		err := e.scan(ctx, t)
		if t.isDue() {
			t.asked = time.Now()
			if err == nil {
				err = e.ask(ctx, t)
			}
			if t.raise(t.Topic, t.NextLink()) {
				raised = append(raised, id)
			}
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil && !t.failing {
			e.link.Logger.Warn("cannot tell how far the source has compacted a topic, so it is compacted no further here; retrying",
				"topic", t.Name, "cause", err)
		}
		t.failing = err != nil
	}
	err := e.link.Update(ctx, raised, func(t *metadata.Topic, next *metadata.LinkedTopic) bool { return e.topics[t.ID].raise(t, next) })
	if err != nil && ctx.Err() == nil {
		e.link.Logger.Warn("cannot record how far the source has compacted; retrying", "cause", err)
	}
}

// follow makes the watched partitions those that this broker leads, and that the source compacts.
func (e *evidence) follow(img *metadata.Image) {
	if img == e.img {
		return
	}
	topics := make(map[ids.TopicID]*watchedTopic)
	for t := range img.LinkedTopics(e.link.Name) {
		if !t.Link.ReadOnly() || t.Link.TombstoneMs < 0 || t.Link.SourceCluster != e.link.SourceCluster {
			continue
		}
		watched := e.topics[t.ID]
		if watched == nil {
			watched = &watchedTopic{since: time.Now(), written: time.Now()}
		}
		watched.Topic = t
		before := watched.partitions
		watched.partitions = make(map[int32]*watchedPartition)
		for i, state := range t.Partitions {
			number := int32(i)
			switch old := before[number]; {
			case state.Leader != e.link.Node:
			case old != nil && old.epoch == state.LeaderEpoch:
				watched.partitions[number] = old
			default:
				watched.partitions[number] = &watchedPartition{Witnesses: compare.NewWitnesses(t.Link.Partition(number).Compacted), epoch: state.LeaderEpoch}
			}
		}
		if len(watched.partitions) > 0 {
			topics[t.ID] = watched
		}
	}
	e.img = img
	e.topics = topics
}

func (t *watchedTopic) isDue() bool {
	pause := max(min(time.Since(t.since)/4, askPauseMax), min(time.Since(t.written)/4, idlePauseMax))
	return time.Since(t.asked) >= pause
}

// scan reads what has been copied since the last round. It sends no request for a partition that has nothing new.
func (e *evidence) scan(ctx context.Context, t *watchedTopic) error {
	for number, p := range t.partitions {
		replica, err := e.link.service.cfg.Partition(t.ID, number)
		if err != nil || replica.Leads(p.epoch) != nil {
			continue
		}
		l := replica.Log()
		stable := l.LastStableOffset()
		if stable <= p.Scanned() || !l.Config().CompactPolicy || !t.Link.State.Copies() {
			continue
		}
		t.written = time.Now()
		if err := p.Scan(ctx, e.open(t, number), stable, scanBytesMax); err != nil {
			return err
		}
	}
	return nil
}

func (e *evidence) ask(ctx context.Context, t *watchedTopic) error {
	checked := !t.Link.SourceID.IsZero() // every fetch then checks the topic's id
	for number, p := range t.partitions {
		if !p.Waiting() || !t.Link.State.Copies() {
			continue
		}
		if !checked {
			if err := e.link.CheckSource(ctx); err != nil {
				return err
			}
			checked = true
		}
		if err := p.Ask(ctx, e.open(t, number)); err != nil {
			return err
		}
	}
	return nil
}

func (e *evidence) open(t *watchedTopic, number int32) *compare.Partition {
	return compare.Open(e.link.Pair, t.Topic, number, func() (*throttle.Limiter, error) { return e.link.copier.Limiter(), nil })
}

// raise is the pair.Change that stores what is proven. It leaves a topic alone that is being promoted.
func (t *watchedTopic) raise(now *metadata.Topic, next *metadata.LinkedTopic) (changed bool) {
	for number, p := range t.partitions {
		stored := &next.Partitions[number]
		proven := p.Proven()
		if stored.Checked < stored.Doubted {
			// A record that has lost its abort marker must not replace one that the source still has.
			proven = min(proven, stored.Checked)
		}
		if proven > stored.Compacted && now.Partitions[number].LeaderEpoch == p.epoch {
			stored.Compacted = proven
			changed = true
		}
	}
	return changed && next.State == metadata.LinkCopying
}
