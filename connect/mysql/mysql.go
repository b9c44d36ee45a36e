package mysql

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/mysql/internal/capture"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/tracked"
)

// Source writes a snapshot of a server's tables, and then their changes, to one topic per table.
var Source = plugin("io.debezium.connector.mysql.MySqlConnector", "MySQL")

// MariaDBSource is [Source] under the name of Debezium's connector for MariaDB, which its events carry too.
var MariaDBSource = plugin("io.debezium.connector.mariadb.MariaDbConnector", "MariaDB")

func plugin(class, name string) connect.Plugin {
	flavor := capture.NewFlavor(strings.ToLower(name))
	return connect.Plugin{
		Class:       class,
		Doc:         "Writes a snapshot of " + name + " tables, and then their changes, as Debezium's events.",
		Settings:    settings,
		Ignored:     foreign.Ignored(),
		MaxTasks:    1,
		ExactlyOnce: true,
		NewSource: func(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
			cfg, err := load(&task.Connector, flavor)
			if err != nil {
				return nil, err
			}
			cfg.Transactional = task.Transactional
			return capture.New(cfg, task)
		},
		Validate:       func(ctx context.Context, c *connect.Connector) error { return validate(ctx, c, flavor) },
		ValidateOffset: validateOffset,
	}
}

func validateOffset(_ connect.Config, offset connect.SourceOffset) error {
	if _, ofTable := ledger.Owner(offset.Partition); ofTable {
		_, err := ledger.Parse[tracked.Table](offset.Offset)
		return err
	}
	_, err := position.Parse(offset.Offset)
	return err
}

func validate(ctx context.Context, c *connect.Connector, flavor *capture.Flavor) error {
	cfg, err := load(c, flavor)
	if err != nil {
		return err
	}
	if c.Config.Bool("include.schema.changes") {
		c.Logger.Warn("include.schema.changes: no topic of DDL statements is written; the events of rows have the new schemas")
	}
	if cfg.IncludeQuery && slices.ContainsFunc(cfg.Patterns, func(p findings.Pattern) bool { return p.Hides }) {
		c.Logger.Warn("include.query: statements disclose the values of the columns that the config masks or excludes; set it to false")
	}
	found, err := cfg.Review(ctx)
	switch {
	case errors.Is(err, jdbc.ErrLogin):
		found.Reject("database.password", "%w; check database.user and database.password, and that the user may connect from the worker's host", err)
	case err != nil:
		found.Reject("database.hostname", "%w", err)
	}
	for _, warning := range found.Warnings {
		c.Logger.Warn(warning.Error())
	}
	return errors.Join(found.Err(), setup.CheckSignals(ctx, c, cfg.Signals))
}
