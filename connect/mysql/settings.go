package mysql

import (
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/mysql/internal/capture"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

const (
	unloggedSetting = "unlogged.change.handling.mode"
	cascadeSetting  = "foreign.key.cascade.handling.mode"
)

var product = setup.Product{Name: "MySQL", Container: "database", Folding: "io.debezium.schema.DefaultTopicNamingStrategy", Escaping: capture.EscapingStrategy}

var settings = slices.Concat(connectionSettings, product.NamingSettings(), captureSettings, product.SignalSettings(), product.FilterSettings(),
	types.Settings, product.FormerSettings())

var connectionSettings = connect.Settings{
	{Name: "database.hostname", Required: true, Check: setup.Matching(`[^/@,\s]+`, "a host name or an IP address"), Doc: "The host of the primary server, or of a replica."},
	{Name: "database.port", Type: connect.SettingInt, Default: "3306", Check: setup.Between(1, 65535), Doc: "The server's port."},
	{Name: "database.user", Required: true, Doc: "A user with REPLICATION SLAVE and REPLICATION CLIENT, who may read the tables."},
	{Name: "database.password", Type: connect.SettingPassword, Doc: "The user's password."},
	{Name: "database.ssl.mode", Default: "preferred",
		OneOf: []string{"disabled", "preferred", "required", "verify_ca", "verify_identity", "disable", "trust", "verify-ca", "verify-full"},
		Doc:   "Whether to use TLS, and what to verify. The last four are MariaDB's names. With a trust store, `required` verifies as `verify_ca` does."},
	{Name: "database.ssl.truststore", Doc: "A JKS, PKCS12 or PEM file with the authorities to trust. By default the system's."},
	{Name: "database.ssl.truststore.password", Type: connect.SettingPassword, Doc: "The password of the trust store."},
	{Name: "database.ssl.keystore", Doc: "A JKS, PKCS12 or PEM file with the client's key and certificate."},
	{Name: "database.ssl.keystore.password", Type: connect.SettingPassword, Doc: "The password of the key store and its key."},
	{Name: "connect.timeout.ms", Type: connect.SettingInt, Default: "30000", Check: connect.AtLeast(1000),
		Doc: "How long a login may take, and how long the server's log may be without a heartbeat, before the task connects again."},
	{Name: "database.query.timeout.ms", Type: connect.SettingInt, Default: "600000", Check: connect.AtLeast(0),
		Doc: "How long the server may be silent during a query, or 0 for no limit."},
}

var handlings = []string{"fail", "snapshot", "warn"}

var captureSettings = connect.Settings{
	{Name: "snapshot.mode", Default: "initial", OneOf: []string{"initial", "when_needed", "always", "no_data", "never", "schema_only", "recovery", "schema_only_recovery"},
		Doc: "Whether a connector without an offset first reads the existing rows. `when_needed` also does if changes are lost, and `always` whenever its task starts. " +
			"`never` starts at the oldest change in the log, and `no_data` and the rest at its end."},
	{Name: "snapshot.locking.mode", Default: "minimal", OneOf: []string{"minimal", "minimal_percona", "minimal_percona_no_table_locks", "extended", "none"},
		Doc: "With `none`, a snapshot of a busy MySQL server starts without its short lock, and a few changes that it contains can follow it. The others are the same as `minimal`."},
	{Name: unloggedSetting, Default: "fail", OneOf: handlings,
		Doc: "Whether a change whose rows are not in the log, as in statement format, fails the task, has the tables read again, or is logged."},
	{Name: cascadeSetting, Default: "fail", OneOf: handlings, Doc: "The same for a delete or update that a foreign key may have passed on to a captured table."},
	{Name: "include.query", Type: connect.SettingBoolean, Default: "false",
		Doc: "Put each change's statement in `source.query`, if the server has `binlog_rows_query_log_events` or `binlog_annotate_row_events`. Masks do not apply to it."},
	{Name: "max.batch.size", Type: connect.SettingInt, Default: "2048", Check: setup.Between(1, 100_000),
		Doc: "The events after which a batch ends. A database transaction with more is written in pieces."},
	{Name: "status.update.interval.ms", Type: connect.SettingInt, Default: "10000", Check: connect.AtLeast(10),
		Doc: "How often the offset advances while only other tables change, and the lag is measured."},
	{Name: "producer.override.buffer.memory", Type: connect.SettingLong, Default: "16777216",
		Doc: "How many bytes of records may wait for the brokers. No record can be larger. A snapshot keeps the buffer full, so it decides the task's memory."},
}

var foreign = setup.Foreign{
	Known: settings,
	Unsupported: map[string][]string{
		"gtid.source.includes": nil, "gtid.source.excludes": nil, "gtid.new.channel.position": {"earliest"},
		"event.deserialization.failure.handling.mode": {"fail"},
		"schema.include.list":                         nil, "schema.exclude.list": nil,
		"database.useSSL": {"false"}, "database.allowPublicKeyRetrieval": {"true"},
	},
	Tuning: []string{
		"connect.keep.alive", "connect.keep.alive.interval.ms", "binlog.buffer.size", "binlog.net.read.timeout", "binlog.net.write.timeout",
		"min.row.count.to.stream.results", "use.nongraceful.disconnect", "gtid.source.filter.dml.events", "connector.adapter", "snapshot.new.tables",
		"inconsistent.schema.handling.mode", "ddl.parser.mode", "include.schema.changes",
	},
	// Each connection has a random server ID, so that it never displaces a replica.
	DriverTuning: []string{"server.id", "server.id.offset", "protocol", "jdbc.driver", "dbname", "autoReconnect", "useUnicode", "characterEncoding", "useCursorFetch",
		"connectionTimeZone", "serverTimezone", "forceConnectionTimeZoneToSession", "zeroDateTimeBehavior", "tinyInt1isBit"},
}
