package postgres

import (
	"errors"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/setup"
	"github.com/moldau/moldau/connect/postgres/internal/event"
)

var product = setup.Product{
	Name:      "PostgreSQL",
	Container: "schema",
	Folding:   "io.debezium.schema.SchemaTopicNamingStrategy",
	Escaping:  event.EscapingStrategy,
}

var settings = slices.Concat(connect.Settings{
	{Name: "database.hostname", Required: true, Check: setup.Matching(`[^/@,\s]+`, "a host name or an IP address"), Doc: "The primary server's host."},
	{Name: "database.port", Type: connect.SettingInt, Default: "5432", Check: setup.Between(1, 65535), Doc: "The server's port."},
	{Name: "database.user", Required: true, Doc: "A role with REPLICATION, which may read the tables."},
	{Name: "database.password", Type: connect.SettingPassword, Doc: "The role's password."},
	{Name: "database.dbname", Required: true, Doc: "The database."},
	{Name: "database.sslmode", Default: "prefer", OneOf: []string{"disable", "allow", "prefer", "require", "verify-ca", "verify-full"}, Doc: "Whether to use TLS, and what to verify, as in libpq."},
	{Name: "database.sslrootcert", Doc: "A PEM or DER file with the authorities to trust. By default the system's."},
	{Name: "database.sslcert", Doc: "A PEM or DER file with the client's certificate."},
	{Name: "database.sslkey", Doc: "A PEM or DER file with the client's key."},
	{Name: "database.sslpassword", Type: connect.SettingPassword, Doc: "The password of that key, if it is encrypted."},
	{Name: "database.sslfactory", Default: libpqFactory, OneOf: []string{libpqFactory, javaFactory, nonValidatingFactory},
		Doc: "With `DefaultJavaSSLFactory`, the mode `require` verifies as `verify-ca` does. No value weakens `database.sslmode`."},
}, product.NamingSettings(), connect.Settings{
	{Name: "plugin.name", Default: "pgoutput", OneOf: []string{"pgoutput", "decoderbufs", "wal2json", "wal2json_rds", "wal2json_streaming", "wal2json_rds_streaming"},
		Doc: "The server's output plugin is always `pgoutput`, which gives the same events as the others."},
	{Name: "slot.name", Default: "debezium", Check: setup.Matching(`[a-z0-9_]{1,63}`, "up to 63 lower-case letters, digits and underscores"),
		Doc: "The replication slot, which is created if it is missing. Each connector needs its own."},
	{Name: "slot.failover", Type: connect.SettingBoolean, Default: "false", Doc: "Have standbys keep a copy of the slot. It needs PostgreSQL 17 or later."},
	{Name: "publication.name", Default: "dbz_publication", Check: checkPublication, Doc: "The publication whose tables are captured."},
	{Name: "publication.autocreate.mode", Default: "all_tables", OneOf: []string{"all_tables", "filtered", "disabled"},
		Doc: "Whether a missing publication is created for all tables, for the captured ones, or not at all. `filtered` also adds tables when a task starts."},
	{Name: "publish.via.partition.root", Type: connect.SettingBoolean, Default: "false",
		Doc: "Create the publication so that a partitioned table has one topic, instead of one for each partition."},
	{Name: "replica.identity.autoset.values", Check: func(value string) error { _, err := parseIdentities(value); return err },
		Doc: "Replica identities to give the captured tables and their partitions when a task starts, as `SCHEMA.TABLE:FULL,...`, or with `DEFAULT`, `NOTHING` or `INDEX NAME`."},
	{Name: "snapshot.mode", Default: "initial", OneOf: []string{"initial", "when_needed", "always", "no_data", "never"},
		Doc: "Whether a connector without an offset first reads the existing rows. `when_needed` also does if the slot has lost changes, and `always` whenever its task starts. `never` is the same as `no_data`."},
}, product.SignalSettings(), product.FilterSettings(), connect.Settings{
	{Name: "decimal.handling.mode", Default: "precise", OneOf: []string{"precise", "double", "string"}, Doc: "The form of `numeric` and `money`."},
	{Name: "money.fraction.digits", Type: connect.SettingInt, Default: "2", Check: setup.Between(0, 19), Doc: "The digits after the point in `money`."},
	{Name: "time.precision.mode", Default: "adaptive", OneOf: []string{"adaptive", "adaptive_time_microseconds", "connect"},
		Doc: "The form of `date`, `time` and `timestamp`. `connect` uses Connect's logical types, and drops microseconds."},
	{Name: "interval.handling.mode", Default: "numeric", OneOf: []string{"numeric", "string"}, Doc: "The form of `interval`: microseconds, or ISO 8601."},
	{Name: "binary.handling.mode", Default: "bytes", OneOf: []string{"bytes", "base64", "base64-url-safe", "hex"}, Doc: "The form of `bytea`."},
	{Name: "hstore.handling.mode", Default: "json", OneOf: []string{"json", "map"}, Doc: "The form of `hstore`."},
	{Name: "include.unknown.datatypes", Type: connect.SettingBoolean, Default: "false",
		Doc: "Write a value whose type Debezium does not know as the bytes of its text, instead of as a string."},
	{Name: "lossy.conversion.handling.mode", Default: "fail", OneOf: []string{"fail", "warn"},
		Doc: "Whether a value that its field cannot hold exactly, such as an interval with months, fails the task, or is logged and written as Debezium writes it."},
	{Name: "unavailable.value.placeholder", Default: "__debezium_unavailable_value",
		Doc: "What stands for a large value that an update has not changed. After `hex:` it is in hexadecimal. If it is empty, such values are read from the table."},
	{Name: "max.batch.size", Type: connect.SettingInt, Default: "2048", Check: setup.Between(1, 100_000),
		Doc: "The events after which a batch ends. A database transaction with more is written in pieces."},
	{Name: "status.update.interval.ms", Type: connect.SettingInt, Default: "10000", Check: connect.AtLeast(10),
		Doc: "How often an idle slot is advanced, and its lag is measured."},
	{Name: "producer.override.buffer.memory", Type: connect.SettingLong, Default: "16777216",
		Doc: "How many bytes of records may wait for the brokers. No record can be larger. A snapshot keeps the buffer full, so it decides the task's memory."},
}, product.FormerSettings())

func checkPublication(name string) error {
	if len(name) > 63 || strings.ContainsRune(name, 0) {
		return errors.New("the name of a publication has at most 63 bytes, none of them zero")
	}
	return nil
}

var foreign = setup.Foreign{
	Known: settings,
	Unsupported: map[string][]string{
		"database.include.list": nil, "database.exclude.list": nil,
		"slot.seek.to.known.offset.on.start": {"false"}, "slot.drop.on.stop": {"false"}, "slot.stream.params": nil,
		"flush.lsn.source": {"true"}, "lsn.flush.mode": {"connector", "connector_and_driver"},
		"offset.mismatch.strategy": {"trust_offset"}, "message.prefix.include.list": nil, "xmin.fetch.interval.ms": {"0"},
	},
	Tuning: []string{
		"slot.max.retries", "slot.retry.delay.ms", "lsn.flush.timeout.ms", "lsn.flush.timeout.action", "schema.refresh.mode", "message.prefix.exclude.list",
		// These are for the connectors of other databases, and are often copied along.
		"include.schema.changes", "database.server.id",
	},
	DriverTuning: []string{"loginTimeout", "ApplicationName", "defaultRowFetchSize", "prepareThreshold", "receiveBufferSize", "sendBufferSize"},
}
