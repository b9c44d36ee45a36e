package schemakind

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/apply/linkkind"
	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
)

// A registry is one reading of a schema registry.
type registry struct {
	cluster *apply.Cluster
	copy    state.Copy
	scopes  []string          // all that have versions or settings, sorted
	links   map[string]string // by the subjects that they keep
	// contracts has the topics that stay, by the subject against which they check records.
	contracts map[string]string

	elsewhere error // says so if it keeps its schemas in another cluster
	partial   bool  // the client may not see all subjects
	// foreign is set if the registry cannot list its settings. It then shows an inherited level or mode as a scope's own.
	foreign bool
}

func read(ctx context.Context, c *apply.Cluster, wanted []Subject) (_ apply.State[Subject], err error) {
	if c.Registry == nil {
		return nil, fmt.Errorf("%w: no schema registry is known; name it with --registry", apply.ErrAbsent)
	}
	r := &registry{cluster: c}
	if err := r.load(ctx, wanted); err != nil {
		return nil, err
	}
	cluster, _ := r.lister().Identity(ctx)
	if r.elsewhere = c.CheckServer(ctx, "the registry", cluster); r.elsewhere != nil && !errors.Is(r.elsewhere, apply.ErrOtherCluster) {
		return nil, r.elsewhere
	}
	// A link notes a subject before it writes it, so this order misses none.
	if r.links, err = linkkind.Subjects(ctx, c); err != nil {
		return nil, err
	}
	return r, r.readContracts(ctx)
}

func isNotFound(err error) bool { return apply.HasStatus(err, http.StatusNotFound) }

func (r *registry) get(ctx context.Context, path string, result any) error {
	return r.cluster.Registry(ctx, http.MethodGet, path, nil, result)
}

func (r *registry) load(ctx context.Context, wanted []Subject) error {
	var listed struct {
		state.Settings
		Partial bool
	}
	err := r.get(ctx, "/settings", &listed) // first, because it makes the instance catch up
	if r.foreign = isNotFound(err); err != nil && !r.foreign {
		return err
	}
	r.partial = listed.Partial
	versions, err := r.readVersions(ctx)
	if err != nil {
		return err
	}
	if r.foreign {
		if listed.Settings, err = r.askForSettings(ctx, wanted, versions); err != nil {
			return err
		}
	}
	r.copy = state.NewCopy(listed.Settings)
	r.scopes = slices.AppendSeq(slices.Collect(maps.Keys(listed.Configs)), maps.Keys(listed.Modes))
	for _, v := range versions {
		if err := r.copy.Load(v.Subject, v.Number, v); err != nil {
			return fmt.Errorf("version %d of subject %q: %w", v.Number, v.Subject, err)
		}
		r.scopes = append(r.scopes, v.Subject)
	}
	slices.Sort(r.scopes)
	r.scopes = slices.Compact(r.scopes)
	return nil
}

func (r *registry) lister() schemalist.Registry {
	return schemalist.Registry{Name: "the registry", Get: r.get, IsNotFound: isNotFound}
}

func (r *registry) readVersions(ctx context.Context) ([]*schemalist.Version, error) {
	index, err := r.lister().ReadIndex(ctx)
	if err != nil {
		return nil, err
	}
	return r.lister().ReadVersions(ctx, index)
}

// askForSettings reads those of each scope that matters, and of its context.
func (r *registry) askForSettings(ctx context.Context, wanted []Subject, versions []*schemalist.Version) (state.Settings, error) {
	scopes := map[string]bool{"": true}
	add := func(scope string) {
		scopes[scope] = true
		scopes[schema.Qualify(contextOf(scope), "")] = true
	}
	for _, s := range wanted {
		add(s.scope)
	}
	for _, v := range versions {
		if r.cluster.Scope.Has(section, v.Subject) {
			add(v.Subject)
		}
	}
	all := state.Settings{Configs: make(map[string]state.Config), Modes: make(map[string]state.Mode)}
	for scope := range scopes {
		var own struct {
			state.Config
			Mode state.Mode
		}
		for _, resource := range []string{"/config", "/mode"} {
			if err := r.get(ctx, scopePath(resource, scope), &own); err != nil && !isNotFound(err) {
				return all, err
			}
		}
		all.Configs[scope] = own.Config
		all.Modes[scope] = own.Mode
	}
	return all, nil
}

func contextOf(scope string) string {
	context, _ := schema.SplitSubject(scope)
	return context
}

func scopePath(resource, scope string) string {
	if scope == "" {
		return resource
	}
	return resource + "/" + url.PathEscape(scope)
}

// selected returns the scopes that are to be exported or pruned.
func (r *registry) selected(report *apply.Reporter) []string {
	if r.elsewhere != nil {
		report.Warnf("%v; check --registry, unless the clusters share it", r.elsewhere)
	}
	if r.partial && r.cluster.Scope.Covers(section) {
		report.Incompletef("the registry hides some subjects from this user; grant Read on its topic")
	}
	return slices.DeleteFunc(slices.Clone(r.scopes), func(scope string) bool { return !report.InScope(nameOf(scope)) || r.links[scope] != "" })
}
