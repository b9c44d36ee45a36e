package schemakind

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/registry/state"
)

// A planner changes the copy of a registry, and notes the requests that do the same to the real one.
type planner struct {
	*apply.Planner
	*registry

	edits  []*edit          // in the order of the files, and then what is pruned
	byName map[string]*edit // by scope
	stage  apply.Stage
	// requests are those since the last step. They have only prepared for the next.
	requests []request
	last     *[]request // of the last step
}

type request struct {
	method, path string
	body         any
}

// An edit is what is to become of one scope.
type edit struct {
	Subject
	pruned  bool
	failed  bool       // it is refused, so nothing more is tried
	shown   state.Mode // the mode as of the changes that the plan shows so far
	history bool       // its imports continue no versions that clients use, so they need not be compatible

	next   int   // the first of Versions that has not been placed
	placed []int // the number in the registry of each of Versions; 0 if it has none
}

// Plan orders the changes so that each prefix leaves a registry from which the next plan can go on.
// Imports come before any id is chosen, and what forbids or redirects changes comes last.
func (r *registry) Plan(ap *apply.Planner, wanted []Subject) {
	p := &planner{Planner: ap, registry: r, byName: make(map[string]*edit), stage: apply.SetSchemas}
	p.collect(wanted)
	contracts := r.metContracts()
	p.each(p.unlock)
	p.each(p.configure)
	for _, e := range p.edits {
		p.placeWhile(e, hasID)
	}
	p.each(p.endImport)
	for _, e := range p.edits {
		p.placeWhile(e, func(*Version) bool { return true })
	}
	p.deleteVersions(func(e *edit) bool { return !e.pruned })
	p.each(p.setAlias)
	if slices.ContainsFunc(p.edits, func(e *edit) bool { return e.pruned }) {
		p.stage = apply.DeleteSchemas
		if p.elsewhere != nil {
			p.Refuse(fmt.Errorf("%w, so nothing is pruned from it; name the brokers of its own cluster", p.elsewhere))
		}
	}
	p.deleteVersions(func(*edit) bool { return true })
	p.each(p.checkVersions)
	p.each(func(e *edit) error { return p.setConfig(e, e.config) })
	p.each(func(e *edit) error { return p.setMode(e, e.mode) })
	p.checkContracts(contracts)
}

func (p *planner) collect(wanted []Subject) {
	for _, s := range wanted {
		p.addEdit(&edit{Subject: s})
	}
	for _, scope := range p.selected(&p.Reporter) {
		if p.byName[scope] == nil && !p.isGone(scope) {
			p.addEdit(&edit{Subject: Subject{Name: nameOf(scope), scope: scope}, pruned: true})
		}
	}
	p.each(func(e *edit) error {
		if link := p.links[e.scope]; link != "" {
			return fmt.Errorf("link %s keeps it as the source has it; delete it from the file, or exclude it from the link", link)
		}
		return resolve(p.cluster.Secrets, &e.config.DefaultMetadata, &e.config.OverrideMetadata)
	})
}

// isGone reports whether a scope has only soft-deleted versions.
func (r *registry) isGone(scope string) bool {
	config, mode := r.copy.Own(scope)
	return len(r.live(scope)) == 0 && config == state.Config{} && mode == ""
}

func (r *registry) live(scope string) []*state.Version {
	versions, _ := r.copy.Versions(scope, false) // the error says that there are none
	return versions
}

func (p *planner) addEdit(e *edit) {
	_, e.shown = p.copy.Own(e.scope)
	e.history = len(p.live(e.scope)) == 0 || p.mode(e.scope).Imports()
	e.placed = make([]int, len(e.Versions))
	p.edits = append(p.edits, e)
	p.byName[e.scope] = e
}

// each runs one phase for all scopes.
func (p *planner) each(phase func(*edit) error) {
	for _, e := range p.edits {
		if !e.failed {
			p.refuse(e, e.Position, phase(e))
		}
	}
}

func (p *planner) refuse(e *edit, where manifest.Position, err error) {
	if err != nil {
		e.failed = true
		p.Refuse(where.Errorf("subject %s: %w", e.Name, err))
	}
}

// record applies the records of a request to the copy.
func (p *planner) record(records []state.Record, r request) error {
	p.requests = append(p.requests, r)
	return p.copy.Apply(records)
}

// step turns the recorded requests into a step.
func (p *planner) step(change apply.Change) {
	requests := p.requests
	p.requests = nil
	p.last = &requests
	p.Add(apply.Step{Stage: p.stage, Changes: []apply.Change{change}, Do: func(ctx context.Context) error {
		for _, r := range requests {
			if err := p.cluster.Registry(ctx, r.method, r.path, r.body, nil); err != nil {
				return err
			}
		}
		return nil
	}})
}

// extendStep adds the recorded requests to the last step, whose preparations they take back.
func (p *planner) extendStep() {
	*p.last = append(*p.last, p.requests...)
	p.requests = nil
}
