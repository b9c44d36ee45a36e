package setup

import (
	"cmp"
	"errors"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
)

// Events reads the settings that shape events.
func (p Product) Events(c *connect.Connector) (cdc.Options, error) {
	cfg := c.Config
	keys, _ := parseKeyColumns(cfg["message.key.columns"]) // the setting's Check has parsed it
	columns, columnsErr := Filter(cfg, "column")
	masks, masksErr := parseMasks(cfg)
	return cdc.Options{
		Prefix: cfg["topic.prefix"], Tombstones: cfg.Bool("tombstones.on.delete"), Skipped: cfg.List("skipped.operations"),
		IncludesColumn: columns, KeyColumns: keys.of, Logger: c.Logger,
		AsText: AnyOf(cfg["column.as.text.list"]), Mask: masks.of, AcceptLoss: cfg["lossy.conversion.handling.mode"] == "warn",
		Tolerant:         cfg["errors.tolerance"] == "all",
		TransactionTopic: transactionTopic(cfg),
		Naming: cdc.Naming{
			EscapeTopics: cfg["topic.naming.strategy"] == p.Escaping,
			Schemas:      cfg["schema.name.adjustment.mode"], Fields: fieldMode(cfg),
		},
	}, errors.Join(columnsErr, masksErr)
}

func transactionTopic(cfg connect.Config) string {
	if !cfg.Bool("provide.transaction.metadata") {
		return ""
	}
	return cfg["topic.prefix"] + "." + cmp.Or(cfg["topic.transaction"], "transaction")
}

// fieldMode allows for sanitize.field.names, the setting of Debezium 1.
func fieldMode(cfg connect.Config) string {
	if cfg["field.name.adjustment.mode"] == "none" && cfg.Bool("sanitize.field.names") {
		return "avro"
	}
	return cfg["field.name.adjustment.mode"]
}

// Secrecy returns the rules of a config that [Product.Events] has accepted.
func (p Product) Secrecy(cfg connect.Config, events *cdc.Options) *secrecy.Rules {
	hiding := slices.DeleteFunc(p.Patterns(cfg), func(p findings.Pattern) bool { return !p.Hides })
	secret := func(column string) bool {
		return slices.ContainsFunc(hiding, func(p findings.Pattern) bool { return p.Regexp.MatchString(column) })
	}
	return &secrecy.Rules{
		Any:      len(hiding) > 0,
		Secret:   secret,
		Hides:    func(column string) bool { return secret(column) || events.Mask(column) != nil },
		Included: events.IncludesColumn,
		Unmasked: AnyOf(cfg[secrecy.UnmaskedSetting]),
	}
}
