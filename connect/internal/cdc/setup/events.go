package setup

import (
	"cmp"
	"errors"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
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

// Hides returns the test whether a column, with its table's name, is masked or in column.exclude.list.
func Hides(cfg connect.Config, events *cdc.Options) func(column string) bool {
	excluded := AnyOf(cfg["column.exclude.list"])
	return func(column string) bool { return excluded(column) || events.Mask(column) != nil }
}
