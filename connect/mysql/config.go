package mysql

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
	"github.com/moldau/moldau/connect/mysql/internal/capture"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/types"
	"github.com/moldau/moldau/internal/security/certs"
)

// load checks that the settings fit together, and returns what a task runs with.
func load(c *connect.Connector, flavor *capture.Flavor) (*capture.Config, error) {
	c, formerErr := product.WithCurrentNames(c)
	cfg := c.Config
	databases, databasesErr := setup.Filter(cfg, "database")
	tables, tablesErr := setup.Filter(cfg, "table")
	events, eventsErr := product.Events(c)
	address, addressErr := loadAddress(c)
	heartbeat, heartbeatErr := setup.Heartbeat(cfg)
	channels, signalsErr := setup.Signals(c)
	if err := errors.Join(formerErr, foreign.Refuse(cfg), databasesErr, tablesErr, eventsErr, addressErr, heartbeatErr, signalsErr); err != nil {
		return nil, err
	}
	mode := cfg["snapshot.mode"]
	whenNeeded := mode == "when_needed" || mode == "always"
	initial := mode == "initial" || whenNeeded
	return &capture.Config{
		Address: address,
		Flavor:  flavor,
		Matches: func(name cdc.Name) bool {
			return !catalog.IsSystem(name.Schema) && (databases(name.Schema) && tables(name.String()) || name.String() == channels.Table)
		},
		Patterns:       product.Patterns(cfg),
		Events:         events,
		Types:          types.Load(cfg),
		IncludeQuery:   cfg.Bool("include.query"),
		Initial:        initial,
		FromOldest:     mode == "never",
		WhenNeeded:     whenNeeded,
		Always:         mode == "always",
		MayLock:        cfg["snapshot.locking.mode"] != "none",
		Unlogged:       capture.Handling{Setting: unloggedSetting, Mode: cfg[unloggedSetting]},
		Cascading:      capture.Handling{Setting: cascadeSetting, Mode: cfg[cascadeSetting]},
		BatchSize:      cfg.Int("max.batch.size"),
		ChunkSize:      cfg.Int("incremental.snapshot.chunk.size"),
		Automatic:      initial && cfg.Bool("incremental.snapshot.automatic"),
		Heartbeat:      heartbeat,
		Signals:        channels,
		StatusInterval: cfg.Millis("status.update.interval.ms"),
		Secrecy:        product.Secrecy(cfg, &events),
	}, nil
}

func loadAddress(c *connect.Connector) (*jdbc.Address, error) {
	cfg := c.Config
	a := &jdbc.Address{
		Host:           strings.Trim(cfg["database.hostname"], "[]"),
		Port:           uint16(cfg.Int("database.port")),
		User:           cfg["database.user"],
		Password:       cfg["database.password"],
		Security:       jdbc.SecurityModes[cfg["database.ssl.mode"]],
		ConnectTimeout: cfg.Millis("connect.timeout.ms"),
		CallTimeout:    cfg.Millis("database.query.timeout.ms"),
	}
	trustErr := readStore(c, "database.ssl.truststore", func(content []byte, password string) error {
		trust, err := certs.ReadTrust(content, password)
		for _, skipped := range trust.Skipped {
			c.Logger.Warn(skipped, "setting", "database.ssl.truststore")
		}
		a.Roots = trust.AddTo(x509.NewCertPool())
		return err
	})
	keyErr := readStore(c, "database.ssl.keystore", func(content []byte, password string) error {
		pair, err := certs.ReadKeyPair(content, password)
		if err == nil {
			a.Client = []tls.Certificate{*pair}
		}
		return err
	})
	return a, errors.Join(trustErr, keyErr)
}

// readStore has parse read the file that a setting names, if it names one.
func readStore(c *connect.Connector, setting string, parse func(content []byte, password string) error) error {
	if c.Config[setting] == "" {
		return nil
	}
	content, err := tlsconfig.ReadSetting(c, setting)
	if err != nil {
		return err
	}
	if err := parse(content, c.Config[setting+".password"]); err != nil {
		return &connect.SettingError{Name: setting, Err: err}
	}
	return nil
}
