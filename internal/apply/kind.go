package apply

import (
	"context"
	"errors"
	"reflect"

	"github.com/moldau/moldau/internal/apply/manifest"
	"github.com/moldau/moldau/internal/client/admin"
)

// A Resource is one element of a section: a struct that embeds manifest.Position, and whose tags
// define its syntax as package manifest describes.
type Resource interface {
	// ID names the resource within its section. Two with the same ID are refused, unless it is "".
	ID() string
	Where() manifest.Position
}

// A Kind defines one section of the files.
type Kind[R Resource] struct {
	Name string // the section's key, such as topics
	Doc  string // a sentence for the JSON Schema

	// Prepare checks what the tags cannot, without a cluster, and may normalize r. It can be nil.
	Prepare func(r *R) error
	// Read returns the live state. It must cover wanted, and what c.Scope has of this section.
	Read func(ctx context.Context, c *Cluster, wanted []R) (State[R], error)

	// KeepsTopics has Read called whenever topics are pruned, for Cluster.Keep.
	KeepsTopics bool
	// OwnsConfig reports whether a config is how the cluster stores this kind. Other sections then
	// neither set, remove nor export it. It can be nil.
	OwnsConfig func(of admin.ResourceKind, name string) bool
}

// A State is what a cluster has of one kind. Its methods send no request, and are called after all
// sections have been read.
type State[R Resource] interface {
	// Plan adds the steps that lead to wanted, and that delete whatever else p.InScope selects.
	Plan(p *Planner, wanted []R)
	// Export returns what r.InScope selects, sorted and without secrets.
	Export(r *Reporter) []R
}

// ErrAbsent is wrapped by an error of Kind.Read if the cluster lacks the feature, or no server for
// it is named. That fails a run only if the files or a scope name the section.
var ErrAbsent = errors.New("not available")

// A Section is a Kind of any resource.
type Section interface {
	name() string
	schema() manifest.Schema
	decode(at manifest.Position) ([]Resource, error)
	holds(r Resource) bool
	prepare(r Resource) (Resource, error)
	read(ctx context.Context, c *Cluster, wanted []Resource) (liveSection, error)
	keepsTopics() bool
	ownsConfig(of admin.ResourceKind, name string) bool
}

// A liveSection is a State of any resource.
type liveSection struct {
	name   string
	plan   func(*Planner)
	export func(*Reporter) any // a slice
}

func (k Kind[R]) name() string { return k.Name }

func (k Kind[R]) schema() manifest.Schema { return manifest.SchemaOf(reflect.TypeFor[[]R](), k.Doc) }

func (k Kind[R]) decode(at manifest.Position) ([]Resource, error) {
	var list []R
	if err := manifest.Decode(at, k.Name, &list); err != nil {
		return nil, err
	}
	resources := make([]Resource, len(list))
	for i, r := range list {
		resources[i] = r
	}
	return resources, nil
}

func (k Kind[R]) holds(r Resource) bool {
	_, ok := r.(R)
	return ok
}

func (k Kind[R]) prepare(r Resource) (Resource, error) {
	if k.Prepare == nil {
		return r, nil
	}
	typed := r.(R)
	err := k.Prepare(&typed)
	return typed, err
}

func (k Kind[R]) read(ctx context.Context, c *Cluster, resources []Resource) (liveSection, error) {
	wanted := make([]R, len(resources))
	for i, r := range resources {
		wanted[i] = r.(R)
	}
	state, err := k.Read(ctx, c, wanted)
	return liveSection{
		name:   k.Name,
		plan:   func(p *Planner) { state.Plan(p, wanted) },
		export: func(r *Reporter) any { return state.Export(r) },
	}, err
}

func (k Kind[R]) keepsTopics() bool { return k.KeepsTopics }

func (k Kind[R]) ownsConfig(of admin.ResourceKind, name string) bool {
	return k.OwnsConfig != nil && k.OwnsConfig(of, name)
}

// findSection returns the section of a name, or nil.
func findSection(sections []Section, name string) Section {
	for _, s := range sections {
		if s.name() == name {
			return s
		}
	}
	return nil
}

// Names returns the keys of sections.
func Names(sections []Section) (names []string) {
	for _, s := range sections {
		names = append(names, s.name())
	}
	return names
}
