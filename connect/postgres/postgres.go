package postgres

import (
	"context"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
	"github.com/moldau/moldau/connect/internal/cdc/transforms"
	"github.com/moldau/moldau/connect/postgres/internal/capture"
	"github.com/moldau/moldau/connect/postgres/internal/incremental"
	"github.com/moldau/moldau/connect/postgres/internal/position"
)

// Source writes a snapshot of a database's tables, and then their changes, to one topic per table.
var Source = connect.Plugin{
	Class:       "io.debezium.connector.postgresql.PostgresConnector",
	Doc:         "Writes a snapshot of PostgreSQL tables, and then their changes, as Debezium's events.",
	Settings:    settings,
	Ignored:     foreign.Ignored(),
	MaxTasks:    1,
	ExactlyOnce: true,
	NewSource: func(_ context.Context, task *connect.SourceTask) (connect.Source, error) {
		cfg, err := load(&task.Connector)
		if err != nil {
			return nil, err
		}
		cfg.Transactional = task.Transactional
		return capture.New(cfg, task)
	},
	Validate: validate,
	ValidateOffset: func(_ connect.Config, offset connect.SourceOffset) error {
		if _, ofTable := ledger.Owner(offset.Partition); ofTable {
			_, err := incremental.Parse(offset.Offset)
			return err
		}
		_, err := position.Parse(offset.Offset)
		return err
	},
}

// Unwrap replaces a change event with the row after the change.
var Unwrap = connect.Plugin{
	Class:        "io.debezium.transforms.ExtractNewRecordState",
	Doc:          "Replaces a change event with the row after the change.",
	Settings:     transforms.UnwrapSettings,
	NewTransform: transforms.NewUnwrap,
}

// Router writes the events of several tables, such as shards, to one topic.
var Router = connect.Plugin{
	Class:        "io.debezium.transforms.ByLogicalTableRouter",
	Doc:          "Writes the events of several tables, such as shards, to one topic, and keeps their keys apart.",
	Settings:     transforms.RouterSettings,
	Ignored:      []string{"logical.table.cache.size"},
	NewTransform: transforms.NewRouter,
}

// Outbox turns the inserts into an outbox table into the messages that they describe.
var Outbox = connect.Plugin{
	Class:        "io.debezium.transforms.outbox.EventRouter",
	Doc:          "Turns the inserts into an outbox table into the messages that they describe.",
	Settings:     transforms.OutboxSettings,
	NewTransform: transforms.NewOutbox,
}
