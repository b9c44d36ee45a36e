package review

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect/postgres/internal/catalog"
)

// Survey is the review for a task that runs. It returns problems and warnings alike. In mode
// filtered, it also publishes the tables that have come to match, unless that would make updates fail.
func (c Config) Survey(ctx context.Context, db catalog.DB) (problems, warnings []error, _ error) {
	plan, err := db.Plan(ctx, c.Capture)
	if err != nil {
		return nil, nil, err
	}
	d, err := Read(ctx, db, plan)
	if err != nil {
		return nil, nil, err
	}
	if plan.Exists {
		r := &review{Config: c, Database: d}
		for _, table := range plan.Added {
			if err := r.publish(ctx, db, table); err != nil {
				problems = append(problems, fmt.Errorf("table %s matches the config, and is not captured yet: %w", table, err))
			}
		}
	}
	d.Plan.Added = nil // each is now published or reported
	judged := c.Judge(d)
	return slices.Concat(problems, judged.Problems), judged.Warnings, nil
}

func (r *review) publish(ctx context.Context, db catalog.DB, table catalog.Table) error {
	d := r.Tables.Get(table.OID)
	if d == nil {
		return nil
	}
	for _, leaf := range r.Tables.Leaves(d) {
		if cause, fix := r.whyUpdatesFail(leaf); cause != "" {
			return fmt.Errorf("PostgreSQL would reject UPDATE and DELETE on %s, because %s; restart the task if it is only appended to, or else %s", leaf, cause, fix)
		}
	}
	if err := db.Publish(ctx, r.Capture.Publication, table); err != nil {
		return err
	}
	r.Plan.Listed = append(r.Plan.Listed, table.OID)
	return nil
}
