package postgres

import (
	"cmp"
	"errors"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/internal/unchanged"
	"github.com/moldau/moldau/connect/postgres/internal/capture"
	"github.com/moldau/moldau/connect/postgres/internal/catalog"
	"github.com/moldau/moldau/connect/postgres/internal/event"
	"github.com/moldau/moldau/connect/postgres/internal/review"
	"github.com/moldau/moldau/connect/postgres/internal/types"
)

// load checks that the settings fit together, and returns what a task runs with.
func load(c *connect.Connector) (*capture.Config, error) {
	c, formerErr := product.WithCurrentNames(c)
	cfg := c.Config
	schemas, schemasErr := setup.Filter(cfg, "schema")
	tables, tablesErr := setup.Filter(cfg, "table")
	events, eventsErr := eventOptions(c)
	ways, tlsErr := loadTLS(c)
	heartbeat, heartbeatErr := setup.Heartbeat(cfg)
	signals, signalsErr := setup.Signals(c)
	if err := errors.Join(formerErr, foreign.Refuse(cfg), schemasErr, tablesErr, eventsErr, tlsErr, heartbeatErr, signalsErr); err != nil {
		return nil, err
	}
	identities, _ := parseIdentities(cfg["replica.identity.autoset.values"]) // the setting's Check has parsed it
	mode := cfg["snapshot.mode"]
	initial := mode != "no_data" && mode != "never"
	loaded := &capture.Config{
		Server: catalog.Server{Host: cfg["database.hostname"], Port: uint16(cfg.Int("database.port")), Database: cfg["database.dbname"],
			User: cfg["database.user"], Password: cfg["database.password"], TLS: ways, Connector: c.Name},
		Capture: catalog.Capture{
			Slot: cmp.Or(cfg["slot.name"], "debezium"), Publication: cmp.Or(cfg["publication.name"], "dbz_publication"),
			Autocreate: cfg["publication.autocreate.mode"], Snapshot: initial,
			ViaRoot: cfg.Bool("publish.via.partition.root"), Identities: identities,
			WhenNeeded: mode == "when_needed" || mode == "always", Failover: cfg.Bool("slot.failover"),
			Includes: func(schema, table string) bool {
				name := schema + "." + table
				return schemas(schema) && tables(name) || name == signals.Table
			},
		},
		Events:         events,
		BatchSize:      cfg.Int("max.batch.size"),
		ChunkSize:      cfg.Int("incremental.snapshot.chunk.size"),
		Automatic:      initial && cfg.Bool("incremental.snapshot.automatic"),
		Always:         mode == "always",
		Heartbeat:      heartbeat,
		Signals:        signals,
		StatusInterval: cfg.Millis("status.update.interval.ms"),
		Secrecy:        product.Secrecy(cfg, &events.Options),
	}
	loaded.Survey = review.Config{Capture: &loaded.Capture, Events: &loaded.Events, Patterns: reviewedPatterns(cfg)}.Survey
	return loaded, nil
}

func eventOptions(c *connect.Connector) (event.Options, error) {
	cfg := c.Config
	placeholder, err := unchanged.ParsePlaceholder(cfg["unavailable.value.placeholder"])
	if err != nil {
		return event.Options{}, &connect.SettingError{Name: "unavailable.value.placeholder", Err: err}
	}
	common, err := product.Events(c)
	return event.Options{
		Options:  common,
		Database: cfg["database.dbname"],
		Types: types.Options{
			Decimal: cfg["decimal.handling.mode"], Time: cfg["time.precision.mode"], Binary: cfg["binary.handling.mode"],
			Interval: cfg["interval.handling.mode"], Hstore: cfg["hstore.handling.mode"], MoneyScale: cfg.Int("money.fraction.digits"),
			IncludeUnknown: cfg.Bool("include.unknown.datatypes"), Placeholder: placeholder,
		},
	}, err
}
