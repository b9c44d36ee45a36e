package setup

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// Foreign lists the settings of Debezium that a connector lacks, besides those that all lack.
type Foreign struct {
	// Known are the connector's own settings. They take precedence over every list.
	Known connect.Settings
	// Unsupported has the settings that change what is written or done, each with the values that
	// describe what the connector does anyway. A name that ends in a dot is a prefix.
	Unsupported map[string][]string
	// Tuning has the settings that change nothing in what is written.
	Tuning []string
	// DriverTuning has the JDBC driver's parameters that only tune. Debezium passes each setting
	// database.NAME that it does not know to the driver, and the others select a server or secure the login.
	DriverTuning []string
}

var common = Foreign{
	Unsupported: map[string][]string{
		"column.propagate.source.type": nil, "datatype.propagate.source.type": nil,
		"converters": nil, "post.processors": nil, "sourceinfo.struct.maker": nil, "transaction.metadata.factory": nil,
		"database.initial.statements": nil, "driver.": nil,
		"event.converting.failure.handling.mode": {"fail"}, "event.processing.failure.handling.mode": {"fail"},
		"extended.headers.enabled": {"false"}, "include.schema.comments": {"false"},
		"custom.retriable.exception": nil, "log.position.check.enable": {"true"}, "table.ignore.builtin": {"true"},
		"guardrail.collections.max": {"0"}, "skip.messages.without.change": {"false"},
		"notification.enabled.channels": nil, "openlineage.integration.enabled": {"false"},
		"snapshot.include.collection.list": nil, "snapshot.select.statement.overrides": nil, "snapshot.query.mode": {"select_all"},
		"topic.delimiter": {"."},
	},
	Tuning: []string{
		"max.queue.size", "max.queue.size.in.bytes", "poll.interval.ms", "query.fetch.size", "topic.cache.size", "custom.metric.tags",
		"snapshot.fetch.size", "snapshot.delay.ms", "snapshot.max.threads", "snapshot.lock.timeout.ms", "snapshot.locking.mode", "snapshot.isolation.mode",
		"snapshot.tables.order.by.row.count", "streaming.delay.ms", "errors.max.retries",
		"retriable.restart.connector.wait.ms", "connection.validation.timeout.ms", "executor.shutdown.timeout.ms",
		"signal.poll.interval.ms", "signal.kafka.groupId", "signal.kafka.poll.timeout.ms",
		// An incremental snapshot never writes to the database, and always allows for changes of the schema.
		"read.only", "incremental.snapshot.watermarking.strategy", "incremental.snapshot.allow.schema.changes",
		// No connector keeps a history of schemas.
		"schema.history.internal*", "database.history*",
	},
	DriverTuning: []string{"tcpKeepAlive", "tcpNoDelay", "connectTimeout", "socketTimeout", "query.timeout.ms"},
}

func (f Foreign) knows(name string) bool {
	return slices.ContainsFunc(f.Known, func(s connect.Setting) bool { return s.Name == name })
}

func (f Foreign) unsupported() map[string][]string {
	all := maps.Clone(common.Unsupported)
	maps.Copy(all, f.Unsupported)
	return all
}

// Ignored returns the settings that are accepted without effect. Unsupported ones are refused
// before, unless they ask for what the connector does anyway.
func (f Foreign) Ignored() []string {
	names := slices.Concat(common.Tuning, f.Tuning)
	for _, parameter := range slices.Concat(common.DriverTuning, f.DriverTuning) {
		names = append(names, "database."+parameter)
	}
	for name, harmless := range f.unsupported() {
		if harmless != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), f.knows)
}

// Refuse returns an error for each setting that asks for what the connector does not do.
func (f Foreign) Refuse(cfg connect.Config) error {
	unsupported, ignored := f.unsupported(), f.Ignored()
	var errs []error
	for name, value := range cfg {
		if value = strings.TrimSpace(value); value == "" || f.knows(name) {
			continue
		}
		switch harmless, listed := lookUp(unsupported, name); {
		case listed && !slices.ContainsFunc(harmless, func(h string) bool { return strings.EqualFold(h, value) }):
			errs = append(errs, &connect.SettingError{Name: name, Err: errors.New("this setting of Debezium is not supported; remove it")})
		case strings.HasPrefix(name, "database.") && !strings.HasPrefix(name, "database.history") && !slices.Contains(ignored, name):
			errs = append(errs, &connect.SettingError{Name: name, Err: errors.New("this parameter of the JDBC driver is not supported; remove it")})
		}
	}
	return errors.Join(errs...)
}

func lookUp(unsupported map[string][]string, name string) (harmless []string, listed bool) {
	for known, harmless := range unsupported {
		if name == known || strings.HasSuffix(known, ".") && strings.HasPrefix(name, known) {
			return harmless, true
		}
	}
	return nil, false
}
