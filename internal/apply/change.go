package apply

import (
	"context"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/apply/manifest"
)

// An Action is what happens to a resource.
type Action string

// The actions.
const (
	Create Action = "create"
	Update Action = "update"
	Delete Action = "delete"
	// Rewrite sets a secret that cannot be compared. It is not known to be a difference.
	Rewrite Action = "rewrite"
)

// A Change is one entry of a plan. It never contains a secret.
type Change struct {
	Section string            `json:"section"` // set by Planner.Add
	Name    string            `json:"name"`
	Action  Action            `json:"action"`
	Where   manifest.Position `json:"source,omitzero"` // zero for a deletion
	Fields  []Field           `json:"fields,omitempty"`
	// Loss says which records the change can destroy. Such a change needs a flag of its own.
	Loss    string `json:"loss,omitempty"`
	Warning string `json:"warning,omitempty"`
	Done    bool   `json:"done"` // set by Plan.Execute
}

// A Field is a value before and after a change. nil stands for one that is not set.
type Field struct {
	Name string  `json:"name"`
	From *string `json:"from"`
	To   *string `json:"to"`
}

// Hidden stands for a secret in a Field.
const Hidden = "(secret)"

// DiffFields returns the entries in which two maps differ, sorted by name.
func DiffFields(from, to map[string]string) []Field {
	names := slices.AppendSeq(slices.Collect(maps.Keys(from)), maps.Keys(to))
	slices.Sort(names)
	var fields []Field
	for _, name := range slices.Compact(names) {
		f := Field{Name: name}
		if value, ok := from[name]; ok {
			f.From = &value
		}
		if value, ok := to[name]; ok {
			f.To = &value
		}
		if f.From == nil || f.To == nil || *f.From != *f.To {
			fields = append(fields, f)
		}
	}
	return fields
}

// A Step makes one change, or several with one request. If it is cut short, the next plan must
// find what is left to do.
type Step struct {
	Stage   Stage
	Changes []Change
	// Check asks whether Do would succeed. It runs before any step's Do, also for diff, and can be nil.
	Check func(context.Context) error
	Do    func(context.Context) error
}

// A Stage orders steps, so that nothing is made before what it needs, or removed before what needs
// it. The steps of one stage run in the order in which they were added.
type Stage int

// The stages. Denials come before grants and go after them, so no right appears in between. A topic
// gets its own configs before a default changes, and gives them up only afterwards.
const (
	AddClusterRules Stage = iota
	AddDenials
	AddGrants
	SetQuotas
	SetUsers
	SetTopicConfigs
	SetDefaults
	SetTopics
	SetGroups // and queues
	SetSchemas
	SetLinks
	SetTables
	SetConnectors

	DeleteConnectors
	DeleteTables
	DeleteLinks
	DeleteSchemas
	DeleteGroups // and queues
	DeleteTopics
	DeleteUsers
	DeleteQuotas
	DeleteGrants
	DeleteDenials
	SetOwnPassword // new connections fail from here on
)
