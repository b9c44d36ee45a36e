package link

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/link/acls"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// A survey is the result of bringing the topics, their partitions and their configs in line with the source.
type survey struct {
	problem  string // why the source's topics could not be read; the rest is then from an earlier survey
	skipped  []linkapi.SkippedTopic
	notes    map[string][]string // by the name here
	problems map[string]string   // likewise
	// deletions says, by the name here, how a topic will delete records once it is writable.
	deletions map[string]string
}

func (r *runner) surveyed() survey {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.surveyed
}

// survey must not run concurrently with itself.
func (r *runner) survey(ctx context.Context) survey {
	before := r.surveyed()
	s := before
	if _, topics, err := selectTopics(ctx, r.Pair); err != nil {
		s.problem = err.Error()
	} else {
		s = r.carryOut(ctx, makePlan(r.Pair, r.Image(), topics))
	}
	if ctx.Err() != nil {
		return survey{problem: ctx.Err().Error()}
	}
	r.logNews(before, s)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.surveyed = s
	return s
}

func (r *runner) logNews(before, now survey) {
	switch {
	case now.problem != "" && before.problem == "":
		r.Logger.Warn("a link cannot read the source's topics; retrying", "cause", now.problem)
	case now.problem == "" && before.problem != "":
		r.Logger.Info("a link reads the source's topics again")
	}
	known := make(map[linkapi.SkippedTopic]bool)
	for _, t := range before.skipped {
		known[t] = true
	}
	for _, t := range now.skipped {
		if !known[t] && !t.Loop {
			r.Logger.Warn("a link does not copy a topic that it selects", "topic", t.SourceName, "cause", t.Cause)
		}
	}
}

func (r *runner) carryOut(ctx context.Context, todo plan) survey {
	s := survey{skipped: todo.skipped, notes: make(map[string][]string), problems: make(map[string]string), deletions: make(map[string]string)}
	configs := newTranslator(&r.Spec, r.service.cfg.Schema)
	if len(todo.create) > 0 {
		r.createTopics(ctx, todo.create, configs, &s)
	}
	for _, c := range todo.follow {
		var err error
		if s.notes[c.target.Name], err = r.followTopic(ctx, c, configs); err != nil {
			s.problems[c.target.Name] = "its partitions and configs do not follow: " + causeOf(err)
		}
	}
	for _, source := range todo.create {
		r.noteDeletion(&s, r.Spec.TargetName(source.Name), source)
	}
	for _, c := range todo.follow {
		r.noteDeletion(&s, c.target.Name, c.source)
	}
	return s
}

func (r *runner) noteDeletion(s *survey, name string, source *pair.SourceTopic) {
	img := r.Image()
	if t, ok := img.Topic(name); !ok || !t.Link.ReadOnly() || source.Err != nil {
		return
	}
	if how := deletesOnceWritable(&r.Spec, source, configsOf(r.service.cfg.Schema, img, name)); how != "" {
		s.deletions[name] = how
		s.notes[name] = append(s.notes[name], how)
	}
}

// createTopics adds to s what becomes of each topic.
func (r *runner) createTopics(ctx context.Context, sources []*pair.SourceTopic, configs *translator, s *survey) {
	done, unprotected := r.protect(ctx, sources)
	if unprotected == nil {
		defer done()
	}
	for _, source := range sources {
		name := r.Spec.TargetName(source.Name)
		err := unprotected
		if err == nil {
			s.notes[name], err = r.createTopic(ctx, name, source, configs)
		}
		if err != nil && !r.hasCreated(ctx, name, source, err) {
			s.skipped = append(s.skipped, linkapi.SkippedTopic{Name: name, SourceName: source.Name, Cause: "it cannot be created here: " + causeOf(err)})
		}
	}
	_ = r.CatchUp(ctx) // if that fails, the next survey may find a topic that exists, and the one after it does not
}

// hasCreated reports whether a topic could not be created because an earlier request has done so. That may be the
// request of a survey that was canceled, or one whose response was lost.
func (r *runner) hasCreated(ctx context.Context, name string, source *pair.SourceTopic, err error) bool {
	if !errors.Is(err, kerr.TopicAlreadyExists) || r.CatchUp(ctx) != nil {
		return false
	}
	t, ok := r.Image().Topic(name)
	return ok && t.Link.ReadOnly() && t.Link.Link == r.Name && t.Link.SourceName == source.Name
}

// protect lets the ACLs of new topics precede them; see acls.Follower.Protect.
func (r *runner) protect(ctx context.Context, sources []*pair.SourceTopic) (done func(), err error) {
	var names []string
	for _, source := range sources {
		names = append(names, source.Name)
	}
	for _, f := range r.followers {
		if rules, ok := f.follower.(*acls.Follower); ok {
			return rules.Protect(ctx, names)
		}
	}
	return func() {}, nil
}

func (r *runner) createTopic(ctx context.Context, name string, source *pair.SourceTopic, configs *translator) (notes []string, err error) {
	if len(source.Partitions) == 0 {
		return nil, errors.New("it has no partitions on the source yet")
	}
	link := metadata.LinkedTopic{
		Link:          r.Name,
		Version:       1,
		SinceMs:       time.Now().UnixMilli(),
		SourceCluster: r.SourceCluster,
		SourceName:    source.Name,
		SourceID:      source.ID,
		Turn:          turnAfter(source),
		Origins:       origins(r.Pair, source),
		TombstoneMs:   tombstoneMs(source),
		OwnRetention:  r.Spec.OwnRetention,
		Partitions:    make([]metadata.LinkedPartition, len(source.Partitions)),
	}
	replicas := replicasFor(r.Pair, source)
	link.Configs, notes = configs.translate(source, replicas)
	if err := r.Controller.CreateLinkedTopic(ctx, name, replicas, link); err != nil {
		return nil, err
	}
	r.Logger.Info("a link has created a topic", "topic", name, "partitions", len(source.Partitions), "replicas", replicas)
	return notes, nil
}

// replicasFor returns the replication factor of a new copy.
func replicasFor(p *pair.Pair, source *pair.SourceTopic) int {
	if p.Spec.Replicas > 0 {
		return p.Spec.Replicas
	}
	replicas := placeableBrokers(p.Image())
	for _, partition := range source.Partitions {
		replicas = min(replicas, partition.Replicas) // one that is being moved has more
	}
	return max(1, replicas)
}

// placeableBrokers counts the brokers that can get new replicas.
func placeableBrokers(img *metadata.Image) (count int) {
	for b := range img.Brokers() {
		if !slices.Contains(img.Balancer().Draining, b.ID) {
			count++
		}
	}
	return count
}

// followTopic makes a copy's partitions and configs those of its source.
func (r *runner) followTopic(ctx context.Context, c copied, translator *translator) (notes []string, err error) {
	stored := c.target.Link
	if c.source.Err != nil || !stored.State.Copies() || !stored.SourceID.IsZero() && c.source.ID != stored.SourceID {
		return nil, c.source.Err // the leaders stop a topic that was created again
	}
	configs, notes := translator.translate(c.source, c.target.Partitions[0].ReplicationFactor())
	if err := r.alterConfigs(ctx, c.target.ID, stored.Configs, configs); err != nil {
		notes = append(notes, "the source's changes of configs do not follow: "+causeOf(err))
		configs = stored.Configs
	}
	return notes, r.Update(ctx, []ids.TopicID{c.target.ID}, func(t *metadata.Topic, next *metadata.LinkedTopic) bool {
		grows := max(0, len(c.source.Partitions)-len(next.Partitions))
		next.Partitions = append(next.Partitions, make([]metadata.LinkedPartition, grows)...)
		next.Configs = configs
		next.Origins = origins(r.Pair, c.source)
		next.TombstoneMs = tombstoneMs(c.source)
		next.OwnRetention = r.Spec.OwnRetention
		same := maps.Equal(next.Configs, t.Link.Configs) && slices.Equal(next.Origins, t.Link.Origins) &&
			next.TombstoneMs == t.Link.TombstoneMs && next.OwnRetention == t.Link.OwnRetention
		return next.State.Copies() && (grows > 0 || !same)
	})
}

// alterConfigs sets and removes what differs between before and after. It leaves what an operator has set since.
func (r *runner) alterConfigs(ctx context.Context, topic ids.TopicID, before, after map[string]string) error {
	changes := make(map[string]*string)
	for name, value := range after {
		if old, had := before[name]; !had || old != value {
			changes[name] = &value
		}
	}
	for name := range before {
		if _, stays := after[name]; !stays {
			changes[name] = nil
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return r.Controller.AlterLinkedTopic(ctx, topic, changes)
}
