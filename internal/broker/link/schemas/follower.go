package schemas

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// Interval is the pause between two rounds.
	Interval = 3 * time.Second
	// listInterval is how often all versions are listed although no subject and no id is new.
	listInterval = time.Minute
	// settledPerRound is of how many unchanged subjects a round compares the settings, which cannot be listed.
	settledPerRound = 25
	// reportedMax bounds the subjects that one report names.
	reportedMax = 100
)

var (
	errSameRegistry = errors.New("the source's registry and this cluster's are the same; if both clusters share one, leave schemas out of the link")
	errSwapped      = errors.New("the source's registry keeps its schemas in this cluster, and the other in the source; swap their URLs")
)

// Follower keeps the subjects of one link. Check and Verify may run at any time, and the other methods one at a time.
type Follower struct {
	pair             *pair.Pair
	source, target   *registry
	topics, subjects *linkapi.Matcher

	// These belong to Sync. last is the most recent round that has listed and written all versions.
	last struct {
		time        time.Time
		fingerprint [sha256.Size]byte
		highest     map[string]*version // of the source
		subjects    []*subject
		left        []linkapi.Held
	}
	unsettled map[string]error // by name here; nil if it has not been tried
	turn      int              // where in last.subjects the comparison of settings goes on
}

// New returns the follower of a link that names both registries. It does not connect.
func New(p *pair.Pair) (f *Follower, err error) {
	f = &Follower{pair: p, unsettled: make(map[string]error)}
	f.topics, _ = p.Spec.Topics.Compile() // a pair's Spec has been checked
	f.subjects, _ = p.Spec.Subjects.Compile()
	if f.source, err = newRegistry("the source's registry", p.Spec.SourceRegistry, p.Credentials.SourceRegistry, p.Dial); err != nil {
		return nil, err
	}
	if f.target, err = newRegistry("this cluster's registry", p.Spec.TargetRegistry, p.Credentials.TargetRegistry, p.Dial); err != nil {
		return nil, err
	}
	if f.source.url == f.target.url {
		return nil, errSameRegistry
	}
	return f, nil
}

func (f *Follower) closeIdle() {
	f.source.client.CloseIdleConnections()
	f.target.client.CloseIdleConnections()
}

func (f *Follower) readIndexes(ctx context.Context) (source, here schemalist.Index, err error) {
	if source, err = f.source.lister().ReadIndex(ctx); err == nil {
		here, err = f.target.lister().ReadIndex(ctx)
	}
	return source, here, err
}

// Sync runs one round. While a topic is being promoted, it compares everything.
func (f *Follower) Sync(ctx context.Context) (linkapi.Following, error) {
	defer f.closeIdle()
	if err := f.Release(ctx); err != nil {
		return linkapi.Following{}, err
	}
	thorough := slices.ContainsFunc(slices.Collect(f.pair.Topics()), func(t *metadata.Topic) bool { return t.Link.State == metadata.LinkDraining })
	if err := f.syncVersions(ctx, thorough); err != nil {
		return linkapi.Following{}, err
	}
	if err := f.syncSettings(ctx, thorough); err != nil {
		return linkapi.Following{}, err
	}
	var held []linkapi.Held
	for _, s := range f.last.subjects {
		if err := f.unsettled[s.name]; s.problem != "" || err != nil {
			held = append(held, linkapi.Held{Name: "subject " + s.source, Cause: cmp.Or(s.problem, fmt.Sprint("for its settings, ", err))})
		}
	}
	return linkapi.Following{Count: len(f.last.subjects) - len(held), Held: bounded(append(held, f.last.left...))}, nil
}

// bounded needs those that are not expected to come first.
func bounded(held []linkapi.Held) []linkapi.Held {
	if len(held) <= reportedMax {
		return held
	}
	rest := linkapi.Held{Name: prose.Count(len(held)-reportedMax, "more subject"), Cause: "for causes like those above", Expected: held[reportedMax].Expected}
	return append(held[:reportedMax], rest)
}

func (f *Follower) syncVersions(ctx context.Context, thorough bool) error {
	n := newNaming(f.pair)
	source, here, err := f.readIndexes(ctx)
	if err != nil {
		return err
	}
	lastIDs := make(map[string]int)
	for context, v := range f.last.highest {
		lastIDs[context] = f.source.lastID(ctx, v)
		thorough = thorough || lastIDs[context] == 0
	}
	fingerprint := sha256.Sum256(fmt.Appendf(nil, "%q %q %v %v", source, here, n.copied, lastIDs))
	if !thorough && fingerprint == f.last.fingerprint && time.Since(f.last.time) < listInterval {
		return nil
	}
	f.last.time = time.Time{}
	p, err := f.plan(ctx, n, source, here)
	if err != nil {
		return err
	}
	if err := f.write(ctx, p); err != nil {
		return err
	}
	f.last.time = time.Now()
	f.last.fingerprint = fingerprint
	f.last.highest = p.source.highest
	f.last.subjects = p.subjects
	f.last.left = p.left
	return f.releaseUnselected(ctx, p)
}

// releaseUnselected keeps a subject that the source does not list, which may only have hidden it.
func (f *Follower) releaseUnselected(ctx context.Context, p *plan) error {
	unselected := make(map[string]bool)
	for name := range p.source.subjects {
		unselected[p.rename(name)] = true
	}
	for _, s := range p.subjects {
		delete(unselected, s.name)
	}
	return f.release(ctx, func(name string) bool { return unselected[name] })
}

func (f *Follower) syncSettings(ctx context.Context, thorough bool) error {
	var due []*subject
	count := len(f.last.subjects)
	for i, s := range f.last.subjects {
		_, unsettled := f.unsettled[s.name]
		if s.kept && (thorough || unsettled || (i+count-f.turn%count)%count < settledPerRound) {
			due = append(due, s)
		}
	}
	f.turn += settledPerRound
	var failed error
	for i, err := range forEach(due, func(s *subject) error { return f.settle(ctx, s) }) {
		switch {
		case err == nil:
			delete(f.unsettled, due[i].name)
		case isAboutSubject(err):
			f.unsettled[due[i].name] = err
		default:
			failed = err
		}
	}
	return failed
}

// inspect returns a plan that is not carried out.
func (f *Follower) inspect(ctx context.Context, n naming) (*plan, error) {
	source, here, err := f.readIndexes(ctx)
	if err != nil {
		return nil, err
	}
	return f.plan(ctx, n, source, here)
}

// Check says which subjects will not follow.
func (f *Follower) Check(ctx context.Context, topics []pair.SourceTopic) (findings []linkapi.Finding) {
	defer f.closeIdle()
	n := newNaming(f.pair)
	for i := range topics {
		n.copied[topics[i].Name] = true
	}
	p, err := f.inspect(ctx, n)
	if err != nil {
		return []linkapi.Finding{{Blocks: true, Text: "schemas cannot follow: " + err.Error()}}
	}
	var held []linkapi.Held
	for _, s := range p.subjects {
		if s.problem != "" {
			held = append(held, linkapi.Held{Name: "subject " + s.source, Cause: s.problem})
		}
	}
	for _, h := range bounded(append(held, p.left...)) {
		findings = append(findings, linkapi.Finding{Blocks: !h.Expected, Text: h.Name + " does not follow: " + h.Cause})
	}
	if len(p.subjects) == 0 {
		findings = append(findings, linkapi.Finding{Text: "no subject of the source's registry follows; check the link's patterns, and the rights of its user there"})
	}
	return findings
}

// Verify lists the subjects whose versions or settings differ.
func (f *Follower) Verify(ctx context.Context) (differences []string) {
	defer f.closeIdle()
	p, err := f.inspect(ctx, newNaming(f.pair))
	if err != nil {
		return []string{fmt.Sprintf("The schemas cannot be compared: %v.", err)}
	}
	errs := forEach(p.subjects, func(s *subject) error {
		if behind := len(s.missing) + len(s.deleted); behind > 0 {
			s.problem = fmt.Sprintf("the addition or deletion of %s has not followed", prose.Count(behind, "version"))
		}
		if s.problem != "" || !s.kept {
			return nil
		}
		changes, err := f.settingChanges(ctx, s)
		if err == nil && len(changes) > 0 {
			s.problem = "it has other settings here: " + prose.FirstNames(slices.Sorted(maps.Keys(changes)))
		}
		return err
	})
	for i, s := range p.subjects {
		if errs[i] != nil {
			differences = append(differences, fmt.Sprintf("Subject %s cannot be compared: %v.", s.source, errs[i]))
		} else if s.problem != "" {
			differences = append(differences, fmt.Sprintf("Subject %s differs: %s.", s.source, s.problem))
		}
	}
	if len(differences) > reportedMax {
		differences = append(differences[:reportedMax], fmt.Sprintf("The schemas have %s.", prose.Count(len(differences)-reportedMax, "more difference")))
	}
	return differences
}
