package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/postgres/internal/capture"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/review"
)

func validate(ctx context.Context, c *connect.Connector) error {
	cfg, err := load(c)
	if err != nil {
		return err
	}
	c, _ = product.WithCurrentNames(c) // load has returned its error
	reviewed := review.Config{Capture: &cfg.Capture, Events: &cfg.Events, Patterns: reviewedPatterns(c.Config)}
	return catalog.Check(ctx, cfg.Server, &cfg.Capture, c.Logger, func(db catalog.DB, plan catalog.Plan) error {
		database, err := review.Read(ctx, db, plan)
		if err != nil {
			return err
		}
		found := reviewed.Judge(database)
		for _, warning := range found.Warnings {
			c.Logger.Warn(warning.Error())
		}
		return errors.Join(found.Err(), cmp.Or(checkSignalTable(cfg, plan), setup.CheckSignals(ctx, c, cfg.Signals)))
	})
}

// reviewedPatterns returns the patterns of a config that load has accepted.
func reviewedPatterns(cfg connect.Config) (all []findings.Pattern) {
	all = product.Patterns(cfg)
	identities, _ := parseIdentities(cfg["replica.identity.autoset.values"])
	for _, rule := range identities {
		all = append(all, product.Pattern("replica.identity.autoset.values", rule.Text, findings.Tables))
	}
	return all
}

func checkSignalTable(cfg *capture.Config, plan catalog.Plan) error {
	if cfg.Signals.Table != "" && !slices.ContainsFunc(plan.Tables, func(t catalog.Table) bool { return t.String() == cfg.Signals.Table }) {
		return &connect.SettingError{Name: "signal.data.collection", Err: fmt.Errorf("publication %s has no table %q; write it as SCHEMA.TABLE, "+
			"create it with the columns (id text PRIMARY KEY, type text, data text), and add it to the publication", catalog.Quote(cfg.Publication), cfg.Signals.Table)}
	}
	return nil
}
