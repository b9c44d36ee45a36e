package link

import (
	"context"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/link/copier"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	surveyInterval = 3 * time.Second
	// strayInterval is how often the source of writable topics is checked for records that are not here.
	strayInterval = 10 * time.Second
)

// A runner is one link on one broker, for as long as its definition stays the same.
type runner struct {
	*pair.Pair
	service   *Service
	defined   metadata.Link
	copier    *copier.Copier
	followers []*following
	loops     loops // run on the coordinator only
	// No command holds these, because a comparison that is canceled has to begin again.
	doubts   loops // on the coordinator only
	evidence loops // on every broker

	mu struct {
		sync.Mutex
		surveyed survey
		strays   map[ids.TopicID]int64 // see countStrays
	}
}

func newRunner(s *Service, l *metadata.Link) (*runner, error) {
	p, err := pair.Open(&s.cfg.Env, l)
	if err != nil {
		return nil, err
	}
	r := &runner{Pair: p, service: s, defined: *l}
	if r.followers, err = newFollowers(p); err != nil {
		p.Close()
		return nil, err
	}
	r.copier = copier.Start(copier.Config{Pair: p, Partition: s.cfg.Partition, Remote: s.cfg.Remote})
	r.loops.tasks = []task{
		{interval: surveyInterval, round: r.whileActive(func(ctx context.Context) { r.survey(ctx) })},
		{interval: strayInterval, round: r.countStrays},
	}
	r.doubts.tasks = []task{{round: r.resolveDoubts}}
	r.evidence.tasks = []task{{interval: evidenceInterval, round: r.whileActive(newEvidence(r).round)}}
	for _, f := range r.followers {
		r.loops.tasks = append(r.loops.tasks, task{interval: f.interval, round: r.whileActive(func(ctx context.Context) { f.sync(ctx, p) })})
	}
	return r, nil
}

// runs reports whether l is the link that the runner was made for.
func (r *runner) runs(l *metadata.Link) bool {
	return l.Spec == r.defined.Spec && l.Credentials == r.defined.Credentials && l.SourceCluster == r.defined.SourceCluster
}

func (r *runner) follow(l *metadata.Link, coordinates bool) {
	r.copier.Follow(l.Paused)
	r.loops.setEnabled(coordinates)
	r.doubts.setEnabled(coordinates && !l.Paused)
	r.evidence.setEnabled(!l.Paused)
}

func (r *runner) stop() {
	r.loops.setEnabled(false)
	r.doubts.setEnabled(false)
	r.evidence.setEnabled(false)
	r.copier.Stop()
	r.Close()
}

func (r *runner) state() linkapi.LinkState {
	switch l, ok := r.Image().Link(r.Name); {
	case !ok || l.Ended:
		return linkapi.LinkEnded
	case l.Paused:
		return linkapi.LinkPaused
	}
	return linkapi.LinkActive
}

func (r *runner) whileActive(round func(context.Context)) func(context.Context) {
	return func(ctx context.Context) {
		if r.state() == linkapi.LinkActive {
			round(ctx)
		}
	}
}
