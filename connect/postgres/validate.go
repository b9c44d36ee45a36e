package postgres

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/review"
)

func validate(ctx context.Context, c *connect.Connector) error {
	cfg, err := load(c)
	if err != nil {
		return err
	}
	c, _ = withCurrentNames(c) // load has returned its error
	reviewed := review.Config{Capture: &cfg.Capture, Events: &cfg.Events, Patterns: reviewedPatterns(c.Config)}
	return catalog.Check(ctx, cfg.Server, &cfg.Capture, c.Logger, func(db catalog.DB, plan catalog.Plan) error {
		database, err := review.Read(ctx, db, plan)
		if err != nil {
			return err
		}
		findings := reviewed.Judge(database)
		for _, warning := range findings.Warnings {
			c.Logger.Warn(warning.Error())
		}
		return errors.Join(findings.Err(), checkSignals(ctx, c, cfg, plan))
	})
}

// report logs the findings of a review for a task that starts, since the database may have changed
// after the config was accepted. The task stops only when an event would be wrong.
func report(ctx context.Context, db catalog.DB, reviewed review.Config, logger *slog.Logger) {
	plan, err := db.Plan(ctx, reviewed.Capture)
	var database *review.Database
	if err == nil {
		database, err = review.Read(ctx, db, plan)
	}
	if err != nil {
		logger.Warn("the tables could not be compared with the config", "error", err)
		return
	}
	findings := reviewed.Judge(database)
	for _, finding := range slices.Concat(findings.Problems, findings.Warnings) {
		logger.Warn(finding.Error())
	}
}

// reviewedPatterns returns the patterns of a config that load has accepted.
func reviewedPatterns(cfg connect.Config) (all []review.Pattern) {
	add := func(setting string, of review.Level, hides bool, texts []string) {
		for _, text := range texts {
			compiled, _ := compile(text)
			all = append(all, review.Pattern{Setting: setting, Text: text, Regexp: compiled, Of: of, Hides: hides})
		}
	}
	list := func(setting string, of review.Level, hides bool) { add(setting, of, hides, elements(cfg[setting])) }
	list("schema.include.list", review.Schemas, false)
	list("schema.exclude.list", review.Schemas, false)
	list("table.include.list", review.Tables, false)
	list("table.exclude.list", review.Tables, false)
	list("column.include.list", review.Columns, false)
	list("column.exclude.list", review.Columns, true)
	list("column.as.text.list", review.Columns, false)
	masks, _ := parseMasks(cfg)
	for _, rule := range masks {
		list(rule.setting, review.Columns, !rule.mask.Truncate)
	}
	keys, _ := parseKeyColumns(cfg["message.key.columns"])
	for _, rule := range keys {
		add("message.key.columns", review.Tables, false, []string{rule.text})
	}
	identities, _ := parseIdentities(cfg["replica.identity.autoset.values"])
	for _, rule := range identities {
		add("replica.identity.autoset.values", review.Tables, false, []string{rule.Text})
	}
	return all
}
