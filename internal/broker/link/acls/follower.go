package acls

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

const (
	// Interval is the pause between two rounds.
	Interval = 3 * time.Second
	// listedMax bounds the rules that one report names.
	listedMax = 100
)

// Follower keeps the ACLs of one link. It is safe for concurrent use.
type Follower struct {
	pair       *pair.Pair
	principals *linkapi.Matcher
	changing   chanlock.Mutex // held from reading the source until the rules are committed
}

// New returns the follower of a link.
func New(p *pair.Pair) *Follower {
	principals, _ := p.Spec.ACLs.Compile() // a pair's Spec has been checked
	return &Follower{pair: p, principals: principals}
}

// copiedTopics returns the source's names of the link's read-only topics in img.
func (f *Follower) copiedTopics(img *metadata.Image) (names []string) {
	for t := range img.LinkedTopics(f.pair.Name) {
		if t.Link.ReadOnly() && t.Link.SourceCluster == f.pair.SourceCluster {
			names = append(names, t.Link.SourceName)
		}
	}
	return names
}

// plan reads the source, and translates its rules for the topics.
func (f *Follower) plan(ctx context.Context, img *metadata.Image, topics []string) (*translation, error) {
	all, err := f.readSource(ctx)
	if err != nil {
		return nil, err
	}
	rules := slices.DeleteFunc(slices.Clone(all), func(r sourceRule) bool { return r.echo })
	slices.Sort(topics)
	t := &translation{spec: &f.pair.Spec, principals: f.principals, topics: topics, here: img.ACLs()}
	t.translate(rules)
	if f.pair.Authorizer == nil {
		t.held = nil
		if len(t.wanted) > 0 {
			t.held = []linkapi.Held{{Name: "authorization", Cause: "the source has ACLs, but this cluster has no authorizer, so every client may do " +
				"everything here; set authorizer.class.name on every node, or leave ACLs out of the link"}}
		}
		return t, nil
	}
	settings, err := f.compareSettings(ctx, t, rules)
	t.held = slices.Concat(settings, f.leftovers(img, all), t.held)
	return t, err
}

// compareSettings reports where the same rules have another effect here.
func (f *Follower) compareSettings(ctx context.Context, t *translation, rules []sourceRule) (held []linkapi.Held, err error) {
	here := f.pair.Authorizer.AllowUnprotected
	there, known, err := f.sourceAllowsEveryone(ctx, rules)
	switch {
	case err != nil:
		return nil, err
	case !known:
		held = append(held, linkapi.Held{Name: allowEveryone, Expected: !here,
			Cause: fmt.Sprintf("it is %t here, and the source does not show its value; compare them", here)})
	case here != there:
		return []linkapi.Held{{Name: allowEveryone, Cause: fmt.Sprintf("it is %t here and %t on the source, "+
			"so what has no ACL is open on one side only; set the same value on every node here", here, there)}}, nil
	}
	if !here {
		return held, nil
	}
	if open := t.unprotected(rules); len(open) > 0 {
		held = append(held, linkapi.Held{Name: "the protection of " + prose.FirstNames(open),
			Cause: "none of the source's ACLs for it follows, and with " + allowEveryone + " it is open to all here; create an ACL for it"})
	}
	return held, nil
}

// Sync runs one round. It changes nothing unless the source has listed its ACLs.
func (f *Follower) Sync(ctx context.Context) (linkapi.Following, error) {
	f.changing.Lock()
	defer f.changing.Unlock()
	return f.sync(ctx, nil)
}

// Protect commits the rules of topics that are about to be copied, given by their names on the source, so that no
// record is readable before them. Rounds wait until done is called, or they would remove those rules. It fails only
// if the topics would be open to all.
func (f *Follower) Protect(ctx context.Context, coming []string) (done func(), err error) {
	if f.pair.Authorizer == nil {
		return func() {}, nil
	}
	f.changing.Lock()
	if _, err = f.sync(ctx, coming); err != nil && f.pair.Authorizer.AllowUnprotected {
		f.changing.Unlock()
		return nil, fmt.Errorf("with %s it would be open to all, because its ACLs cannot follow: %w", allowEveryone, err)
	}
	return f.changing.Unlock, nil
}

func (f *Follower) sync(ctx context.Context, coming []string) (linkapi.Following, error) {
	if err := f.pair.CatchUp(ctx); err != nil { // an earlier round may have been canceled after a commit
		return linkapi.Following{}, fmt.Errorf("reading the metadata: %w", err)
	}
	img := f.pair.Image()
	t, err := f.plan(ctx, img, append(f.copiedTopics(img), coming...))
	switch {
	case errors.Is(err, errNoAuthorizer):
		return f.withoutAuthorizer(img), nil
	case err != nil:
		return linkapi.Following{}, err
	case f.pair.Authorizer == nil:
		return linkapi.Following{Held: t.held}, nil
	}
	c := f.compare(img, t.wanted)
	if err := f.keepOrphansClosed(ctx, img, &c); err != nil {
		return linkapi.Following{}, err
	}
	return linkapi.Following{Count: len(t.wanted), Held: bounded(t.held)}, f.apply(ctx, c)
}

func (f *Follower) withoutAuthorizer(img *metadata.Image) linkapi.Following {
	kept := len(f.compare(img, nil).remove)
	if kept == 0 {
		return linkapi.Following{}
	}
	cause := "the source no longer has an authorizer, so the link keeps the " + prose.Count(kept, "ACL") + " that it has created"
	return linkapi.Following{Held: []linkapi.Held{{Name: "authorization", Cause: cause, Expected: true}}}
}

// bounded keeps those that are not expected before the others.
func bounded(held []linkapi.Held) []linkapi.Held {
	if len(held) <= listedMax {
		return held
	}
	isExpected := func(h linkapi.Held) bool { return h.Expected }
	unexpected := slices.DeleteFunc(slices.Clone(held), isExpected)
	held = append(unexpected, slices.DeleteFunc(held, func(h linkapi.Held) bool { return !h.Expected })...)
	rest := linkapi.Held{Name: prose.Count(len(held)-listedMax, "more ACL"), Cause: "for causes like those above", Expected: held[listedMax].Expected}
	return append(held[:listedMax], rest)
}

// Check says which ACLs will not follow, or will reach further here.
func (f *Follower) Check(ctx context.Context, topics []pair.SourceTopic) (findings []linkapi.Finding) {
	names := make([]string, len(topics))
	for i := range topics {
		names[i] = topics[i].Name
	}
	t, err := f.plan(ctx, f.pair.Image(), names)
	switch {
	case errors.Is(err, errNoAuthorizer) && f.pair.Authorizer != nil:
		return []linkapi.Finding{{Text: "the source has no authorizer and this cluster has one, so no ACLs follow; create them here for the clients that move"}}
	case errors.Is(err, errNoAuthorizer):
		return nil
	case err != nil:
		return []linkapi.Finding{{Blocks: true, Text: "ACLs cannot follow: " + err.Error()}}
	}
	for _, h := range bounded(t.held) {
		findings = append(findings, linkapi.Finding{Blocks: !h.Expected, Text: h.Name + ": " + h.Cause})
	}
	var wide []string
	for r := range t.wanted {
		if isPattern(r) && !t.here.Has(r) && f.pair.Authorizer != nil {
			wide = append(wide, r.Principal)
		}
	}
	if slices.Sort(wide); len(wide) > 0 {
		findings = append(findings, linkapi.Finding{Text: "the ACLs of " + prose.FirstNames(slices.Compact(wide)) + " have patterns for groups or " +
			"transactional ids, which also apply to this cluster's own; exclude the principals for which that is wrong"})
	}
	return findings
}

// Verify lists the rules that only one side has.
func (f *Follower) Verify(ctx context.Context) (differences []string) {
	img := f.pair.Image()
	t, err := f.plan(ctx, img, f.copiedTopics(img))
	if errors.Is(err, errNoAuthorizer) {
		return nil
	} else if err != nil {
		return []string{fmt.Sprintf("The ACLs cannot be compared: %v.", err)}
	}
	for _, h := range t.held {
		if !h.Expected {
			differences = append(differences, fmt.Sprintf("The link does not carry over %s: %s.", h.Name, h.Cause))
		}
	}
	if f.pair.Authorizer == nil {
		return differences
	}
	c := f.compare(img, t.wanted)
	for _, r := range c.add {
		differences = append(differences, fmt.Sprintf("The ACL %s is missing here.", r))
	}
	for _, r := range c.remove {
		differences = append(differences, fmt.Sprintf("The ACL %s is revoked on the source, but not here.", r))
	}
	if slices.Sort(differences); len(differences) > listedMax {
		differences = append(differences[:listedMax], fmt.Sprintf("The ACLs have %s.", prose.Count(len(differences)-listedMax, "more difference")))
	}
	return differences
}
