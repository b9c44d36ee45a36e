package copier

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

const (
	// A part that has failed is left out of fetches for retryPause, and for up to retryPauseMax if that goes on.
	retryPause    = 100 * time.Millisecond
	retryPauseMax = 2 * time.Second
	// commitPatience is how long a part may wait for its followers before that counts as a problem.
	commitPatience = time.Second
)

var errNotCommitted = errors.New("the copy waits for its in-sync replicas; run moldau cluster health")

// A part is the copy of one partition, for one leader epoch.
type part struct {
	key        Key
	sourceName string
	sourceID   ids.TopicID
	replica    *partition.Partition
	epoch      ids.LeaderEpoch
	created    time.Time
	active     atomic.Bool // it is to be fetched

	// work is held by a lane while it prepares a fetch or applies a response.
	work struct {
		chanlock.Mutex
		route route
		// generation changes with whatever makes the response to an earlier fetch useless.
		generation int64
		notBefore  time.Time

		positioned bool            // next and tail are valid
		next       ids.Offset      // the fetch offset
		end        ids.Offset      // of the log
		tail       []record.Header // the log's last batches, to be compared while next is below end

		// emptyAt is when the log was last seen to be empty. Nothing that the source had purged by then can be missed.
		emptyAt time.Time
		// The part is not fetched until the high watermark has reached settled, where the last append began.
		settled  ids.Offset
		appended time.Time
	}

	seen seen
}

func newPart(key Key, link *metadata.LinkedTopic, replica *partition.Partition, epoch ids.LeaderEpoch) *part {
	return &part{key: key, sourceName: link.SourceName, sourceID: link.SourceID, replica: replica, epoch: epoch, created: time.Now()}
}

func (p *part) source() ids.TopicPartition {
	return ids.TopicPartition{Topic: p.sourceName, Partition: p.key.Partition}
}

func (p *part) setRoute(to route) {
	p.work.Lock()
	defer p.work.Unlock()
	if p.work.route != to {
		p.work.route = to
		p.rewindLocked()
	}
}

// runningLane returns the lane of the part's route, or nil if there is none or it has ended.
func (p *part) runningLane() *lane {
	p.work.Lock()
	defer p.work.Unlock()
	if l := p.work.route.lane; l != nil && l.ctx.Err() == nil {
		return l
	}
	return nil
}

// rewindLocked has the part compare its last batches with the source's before it appends again.
func (p *part) rewindLocked() {
	p.work.positioned = false
	p.work.generation++
}

// backOff rewinds a part after the fetch f has failed for it.
func (p *part) backOff(f *fetched) {
	p.work.Lock()
	defer p.work.Unlock()
	if p.work.generation == f.generation {
		p.rewindLocked()
		p.work.notBefore = time.Now().Add(min(retryPause+p.failingFor()/4, retryPauseMax))
	}
}

// fetched is a part in one fetch.
type fetched struct {
	part       *part
	route      route
	generation int64
	offset     ids.Offset
}

// prepare returns the part's place in a fetch of l, or else how soon it may have one. That is 0 if l need
// not look again.
func (p *part) prepare(l *lane, now time.Time) (f fetched, soon time.Duration, problem error) {
	p.work.Lock()
	defer p.work.Unlock()
	w := &p.work
	switch {
	case w.route.lane != l:
		return f, 0, nil
	case !p.active.Load():
		p.rewindLocked()
		return f, 0, nil
	case now.Before(w.notBefore):
		return f, w.notBefore.Sub(now), nil
	case p.replica.Log().HighWatermark() >= w.settled:
	case now.Sub(w.appended) > commitPatience:
		return f, retryPause, errNotCommitted
	default:
		return f, max(time.Millisecond, now.Sub(w.appended)/4), nil
	}
	if !w.positioned {
		if err := p.positionLocked(l.copier.cfg.Remote); err != nil {
			w.notBefore = now.Add(retryPause)
			return f, retryPause, err
		}
	}
	if w.end == 0 {
		w.emptyAt = now
	}
	return fetched{part: p, route: w.route, generation: w.generation, offset: w.next}, 0, nil
}
