package catalog

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc/findings"
)

// A requirement is a global setting that capture depends on.
type requirement struct {
	name, value string
	fix         string // empty if setting the variable suffices
}

var requirements = []requirement{
	{name: "log_bin", value: "ON", fix: "restart the server with the option log-bin"},
	{name: "binlog_format", value: "ROW"},
	{name: "binlog_row_image", value: "FULL"},
	{name: "binlog_row_metadata", value: "FULL"},
	{name: "gtid_mode", value: "ON", fix: "restart the server with gtid_mode=ON and enforce_gtid_consistency=ON. Or, on it and its replicas, " +
		"SET PERSIST enforce_gtid_consistency to ON, and then gtid_mode to OFF_PERMISSIVE, ON_PERMISSIVE and ON in turn"},
}

// CheckSettings adds a problem for each setting of the server that does not allow capture.
func (db *DB) CheckSettings(ctx context.Context, f *findings.Findings) error {
	values, err := db.pairs(ctx, `SHOW GLOBAL VARIABLES WHERE Variable_name IN
		('log_bin', 'binlog_format', 'binlog_row_image', 'binlog_row_metadata', 'gtid_mode', 'log_slave_updates', 'log_replica_updates')`)
	if err != nil {
		return err
	}
	if values["binlog_row_metadata"] == "" {
		f.Reject("database.hostname", "the server has version %s; upgrade it to MySQL 8.0 or MariaDB 10.5", db.Version)
		return nil
	}
	for _, r := range requirements {
		if value, known := values[r.name]; known && value != r.value {
			set := db.Pick("run SET PERSIST ", "put that in its option file, run SET GLOBAL ") + r.name + " = '" + r.value + "', and have applications reconnect"
			f.Reject("database.hostname", "the server has %s=%s, and capture needs %s; %s", r.name, value, r.value, cmp.Or(r.fix, set))
		}
	}
	if values["log_slave_updates"] == "ON" || values["log_replica_updates"] == "ON" {
		return nil
	}
	replicates, err := db.Replicates(ctx)
	if replicates {
		f.Reject("database.hostname", "the server is a replica that does not log what it gets; restart it with %s, or capture its primary",
			db.Pick("log_replica_updates", "log_slave_updates"))
	}
	if Is(err, NotPrivileged) { // which CheckGrants explains
		return nil
	}
	return err
}

// Grants are the lines of SHOW GRANTS, with those of the user's active roles.
type Grants []string

// Grants returns what the user may do.
func (db *DB) Grants(ctx context.Context) (grants Grants, _ error) {
	rows, err := db.Strings(ctx, "SHOW GRANTS")
	for _, row := range rows {
		grants = append(grants, row[0])
	}
	return grants, err
}

// Global reports whether one of some privileges is granted on *.*.
func (g Grants) Global(privileges ...string) bool { return g.allow("*.* ", privileges) }

// OnDatabase reports whether a privilege is granted on all of a database. It does not expand wildcards.
func (g Grants) OnDatabase(database, privilege string) bool {
	return g.Global(privilege) || g.allow(Quote(database)+".* ", []string{privilege})
}

func (g Grants) allow(object string, privileges []string) bool {
	for _, line := range g {
		list, _, found := strings.Cut(strings.ReplaceAll(line, `\_`, "_"), " ON "+object+"TO ")
		for granted := range strings.SplitSeq(strings.TrimPrefix(list, "GRANT "), ", ") {
			if found && (granted == "ALL PRIVILEGES" || slices.Contains(privileges, granted)) {
				return true
			}
		}
	}
	return false
}

// CheckGrants adds a problem for each privilege that reading the log needs, and that the user lacks.
func (db *DB) CheckGrants(grants Grants, f *findings.Findings) {
	for _, names := range [][]string{{"REPLICATION SLAVE", "REPLICATION REPLICA"}, {"REPLICATION CLIENT", "BINLOG MONITOR", "SUPER"}} {
		if !grants.Global(names...) {
			f.Reject("database.user", "the user lacks a privilege; run: GRANT %s ON *.* TO %s", names[0], db.Account)
		}
	}
}
