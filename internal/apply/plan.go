package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
)

// A Plan is the steps that make a cluster match the files.
type Plan struct {
	Report
	ClusterID string

	cluster  *Cluster
	files    *Files
	steps    []Step // by stage
	refusals problems
}

// A Planner is one section's access to a plan.
type Planner struct {
	Reporter
	plan *Plan
}

// Add adds a step.
func (p *Planner) Add(step Step) {
	for i := range step.Changes {
		step.Changes[i].Section = p.section
	}
	p.plan.steps = append(p.plan.steps, step)
}

// Refuse fails the plan, unless err is nil. Planning goes on, to find the other problems.
func (p *Planner) Refuse(err error) { p.plan.refusals.add(err) }

// NewPlan reads the cluster and compares it with files. What c.Scope selects and the files lack is
// to be deleted.
func NewPlan(ctx context.Context, c *Cluster, files *Files) (plan *Plan, err error) {
	if err := files.checkPruning(c.Scope); err != nil {
		return nil, err
	}
	plan = &Plan{cluster: c, files: files}
	plan.Warnings = slices.Clone(files.warnings)
	if plan.ClusterID, err = c.identify(ctx, files.pins); err != nil {
		return nil, err
	}
	live, err := c.read(ctx, files, &plan.Report)
	if err != nil {
		return nil, c.Secrets.redact(err)
	}
	for _, section := range live {
		p := Planner{Reporter: newReporter(section.name, c.Scope, &plan.Report), plan: plan}
		section.plan(&p)
		p.warnOfIdlePatterns(files.resources[section.name])
	}
	if err := plan.refusals.err(); err != nil {
		return nil, c.Secrets.redact(err)
	}
	slices.SortStableFunc(plan.steps, func(a, b Step) int { return cmp.Compare(a.Stage, b.Stage) })
	return plan, nil
}

// checkPruning refuses to prune by files that look like the wrong ones, or like a failed checkout.
func (f *Files) checkPruning(scope Scope) error {
	var found problems
	for _, s := range scope {
		found.add(f.refuseEmpty())
		if _, written := f.resources[s.section]; !written {
			found.add(fmt.Errorf(`--scope %s would delete all that it matches, because no file has %s; check -f, or write "%[2]s: []" if that is intended`, s.text, s.section))
		}
	}
	return found.err()
}

// Changes returns the changes in the order in which they are made.
func (p *Plan) Changes() []Change {
	changes := []Change{}
	for _, step := range p.steps {
		changes = append(changes, step.Changes...)
	}
	return changes
}

// Differences returns the changes without the secrets that could not be compared.
func (p *Plan) Differences() []Change {
	return slices.DeleteFunc(p.Changes(), func(c Change) bool { return c.Action == Rewrite })
}
