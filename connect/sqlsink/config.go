package sqlsink

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/jdbc"
	"github.com/moldau/moldau/connect/internal/unchanged"
)

type config struct {
	*jdbc.Address
	dialect                   *dialect
	tableFormat, offsetsTable tableName
	mode                      operation
	keyMode                   string
	keyFields, whitelist      []string
	deletes, truncates        bool
	create, evolve            bool
	foldNames, useDefaults    bool
	zone                      *time.Location
	placeholder               unchanged.Placeholder
	constraints               string        // the value of constraintsSetting
	wait                      time.Duration // that of waitSetting

	debezium           bool // the class is Debezium's
	sourceNames        bool // tableFormat has a variable of an event's source
	included, excluded []string
}

// unsupported has the settings of Confluent's connector that this one lacks and that do more than
// tune, each with the values that ask for nothing that is lacking.
var unsupported = map[string][]string{
	"date.calendar.system":            {"PROLEPTIC_GREGORIAN"},
	"date.timezone":                   {"UTC"},
	"db.timezone.date":                {"UTC"},
	"jdbc.credentials.provider.class": {"io.confluent.connect.jdbc.util.DefaultJdbcCredentialsProvider"},
	"table.types":                     {"TABLE", "PARTITIONED TABLE"},
	"timestamp.fields.list":           nil,
	"timestamp.precision.mode":        {"microseconds"},
	"trim.sensitive.log":              {"false"},
}

func settingError(name, format string, args ...any) error {
	return &connect.SettingError{Name: name, Err: fmt.Errorf(format, args...)}
}

// loadConfig parses a connector's config, and reads the files that it names.
func loadConfig(connector *connect.Connector) (*config, error) {
	c, err := parseConfig(connector.Config)
	if err != nil {
		return nil, err
	}
	return c, c.LoadFiles(connector)
}

func parseConfig(raw connect.Config) (*config, error) {
	if isDebezium(raw) {
		raw = fromDebezium(raw)
	}
	c := &config{
		constraints: raw[constraintsSetting],
		wait:        raw.Millis(waitSetting),
		debezium:    isDebezium(raw),
		sourceNames: strings.Contains(raw[tableSetting], "${source."),
		mode:        map[string]operation{"insert": opInsert, "upsert": opUpsert, "update": opUpdate}[raw["insert.mode"]],
		keyMode:     raw["pk.mode"], keyFields: raw.List("pk.fields"), whitelist: raw.List("fields.whitelist"),
		deletes: raw.Bool("delete.enabled"), truncates: raw.Bool("truncate.enabled"),
		create: raw.Bool("auto.create"), evolve: raw.Bool("auto.evolve"), useDefaults: raw.Bool("replace.null.with.default"),
	}
	errs := []error{jdbc.CheckUnsupported(raw, unsupported), c.parseKey()}
	if c.debezium {
		errs = append(errs, c.parseFieldLists(raw))
		errs = append(errs, jdbc.CheckUnsupported(raw, debeziumUnsupported))
	}
	var err error
	if c.placeholder, err = unchanged.NewPlaceholder(raw["unavailable.value.placeholder"]); err != nil {
		errs = append(errs, &connect.SettingError{Name: "unavailable.value.placeholder", Err: err})
	}
	if c.zone, err = jdbc.Zone(raw); err != nil {
		errs = append(errs, err)
	}
	if c.Address, err = jdbc.ParseAddress(raw); err != nil {
		return nil, errors.Join(append(errs, err)...)
	}
	c.dialect = mysqlDialect
	if c.Postgres {
		c.dialect = postgresDialect
	}
	c.foldNames = raw["quote.sql.identifiers"] == "never" && c.dialect == postgresDialect
	if c.tableFormat, err = c.parseTableName(raw[tableSetting]); err != nil {
		errs = append(errs, &connect.SettingError{Name: tableSetting, Err: err})
	}
	if c.offsetsTable, err = c.parseTableName(raw[offsetsSetting]); err == nil {
		c.offsetsTable, err = c.expand(c.offsetsTable, destination{topic: topicVariable})
	}
	if err != nil {
		errs = append(errs, &connect.SettingError{Name: offsetsSetting, Err: err})
	}
	return c, errors.Join(errs...)
}

func (c *config) parseKey() error {
	switch {
	case c.keyMode == "none":
		c.keyFields = nil
	case c.keyMode == "kafka" && len(c.keyFields) == 0:
		c.keyFields = []string{"__connect_topic", "__connect_partition", "__connect_offset"}
	}
	switch {
	case c.deletes && c.keyMode != "record_key":
		return settingError("delete.enabled", "deletes need the record's key; set pk.mode=record_key")
	case c.mode != opInsert && c.keyMode == "none":
		return settingError("pk.mode", "upserts and updates need a key; set it to record_key, record_value or kafka")
	case c.keyMode == "kafka" && len(c.keyFields) != 3:
		return settingError("pk.fields", "pk.mode=kafka needs three names: for the topic, the partition and the offset")
	case len(slices.Compact(slices.Sorted(slices.Values(c.keyFields)))) < len(c.keyFields):
		return settingError("pk.fields", "a field is listed twice; list each once")
	}
	return nil
}
