package catalog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/connect"
)

const (
	oldestVersion = 130000
	// problemsMax bounds the tables that a check complains about.
	problemsMax = 10
)

func problem(setting, format string, args ...any) error {
	return &connect.SettingError{Name: setting, Err: fmt.Errorf(format, args...)}
}

// Check returns what would keep a capture from working, as errors of settings. If the server is fit,
// it also has review judge the tables. It changes nothing.
func Check(ctx context.Context, s Server, c *Capture, logger *slog.Logger, review func(DB, Plan) error) error {
	db, err := s.Connect(ctx)
	if err != nil {
		return loginProblem(s, err)
	}
	defer Close(db)
	if err := db.checkServer(ctx, c); err != nil {
		return err
	}
	plan, err := db.Plan(ctx, c)
	if err != nil {
		return err
	}
	return errors.Join(checkReplication(ctx, s), db.checkReader(ctx, s, c, logger), db.checkPublication(ctx, s, c, plan),
		review(db, plan), db.checkReading(ctx, s, c, plan))
}

func loginProblem(s Server, err error) error {
	switch Code(err) {
	case "28P01":
		return problem("database.password", "the server rejects the password of user %s, or has no such user; correct it, or run ALTER ROLE %[1]s PASSWORD '...';", Quote(s.User))
	case "28000":
		return problem("database.user", "%w; check that the role exists with LOGIN, and that pg_hba.conf admits it from this worker", err)
	case "3D000":
		return problem("database.dbname", "database %s does not exist; correct the name, or run CREATE DATABASE %[1]s;", Quote(s.Database))
	case "42501":
		return problem("database.user", "the user may not connect; run GRANT CONNECT ON DATABASE %s TO %s;", Quote(s.Database), Quote(s.User))
	}
	return problem("database.hostname", "%w; check database.hostname, database.port and database.sslmode, and that the server is running", err)
}

// checkReplication logs in, because hosted services grant replication through roles of their own.
func checkReplication(ctx context.Context, s Server) error {
	conn, err := s.ConnectReplication(ctx)
	switch {
	case err == nil:
		Close(conn)
		return nil
	case Code(err) == "42501":
		return problem("database.user", "the user may not replicate; run ALTER ROLE %s REPLICATION;", Quote(s.User))
	case Code(err) == "53300":
		return problem("database.hostname", "%w; raise max_wal_senders with ALTER SYSTEM, and restart the server", err)
	}
	return loginProblem(s, err)
}

func (db DB) checkServer(ctx context.Context, c *Capture) error {
	var version, slots, used int
	var level string
	var standby bool
	err := db.QueryRow(ctx, `SELECT current_setting('server_version_num')::int, current_setting('wal_level'), pg_is_in_recovery(),
		current_setting('max_replication_slots')::int, (SELECT count(*) FROM pg_replication_slots)`).Scan(&version, &level, &standby, &slots, &used)
	switch {
	case err != nil:
		return err
	case version < oldestVersion:
		return problem("database.hostname", "the server has version %d; upgrade it to %d or later", version/10000, oldestVersion/10000)
	case c.Failover && version < failoverVersion:
		return problem("slot.failover", "%w", errNoFailover)
	case standby:
		return problem("database.hostname", "the server is a standby; name the primary")
	case level != "logical":
		return problem("database.hostname", "the server has wal_level=%s; run ALTER SYSTEM SET wal_level = logical; and restart it", level)
	}
	slot, err := db.Slot(ctx, c.Slot)
	needed := used + 1
	if c.Snapshot {
		needed++ // the temporary slot that exports the snapshot
	}
	switch {
	case err != nil:
		return err
	case slot != nil && slot.Problem != nil && !(slot.Lost && c.WhenNeeded):
		return problem("slot.name", "%w", slot.Problem)
	case slot == nil && needed > slots:
		return problem("slot.name", "slot %s does not exist, and the server has too few free slots; run ALTER SYSTEM SET max_replication_slots = %d; and restart it", c.Slot, needed)
	}
	return nil
}

func (db DB) checkPublication(ctx context.Context, s Server, c *Capture, p Plan) error {
	switch {
	case p.Statement == "":
		return nil
	case c.Autocreate == "disabled":
		return problem("publication.name", "%w", missingPublication(c, p))
	}
	// Superusers of hosted services are members of a role whose name ends in "superuser".
	var allowed bool
	err := db.QueryRow(ctx, `SELECT CASE WHEN $1 THEN EXISTS (SELECT FROM pg_roles WHERE pg_has_role(oid, 'USAGE')
				AND (rolsuper AND rolname = current_user OR rolname LIKE '%superuser' OR rolname = 'azure_pg_admin'))
			ELSE coalesce((SELECT pg_has_role(pubowner, 'USAGE') FROM pg_publication WHERE pubname = $2), has_database_privilege(current_database(), 'CREATE'))
				AND NOT EXISTS (SELECT FROM pg_class WHERE oid = ANY ($3) AND NOT pg_has_role(relowner, 'USAGE')) END`,
		c.Autocreate == "all_tables", c.Publication, OIDs(p.Added)).Scan(&allowed)
	if err != nil || allowed {
		return err
	}
	return problem("publication.name", "user %s may not set up publication %s; as a superuser, run %s;", Quote(s.User), Quote(c.Publication), p.Statement)
}

// OIDs returns the OIDs of tables.
func OIDs(tables []Table) []uint32 {
	oids := make([]uint32, len(tables))
	for i, t := range tables {
		oids[i] = t.OID
	}
	return oids
}

// checkReader rejects a slot that is being read, unless by this connector, whose config is being changed.
func (db DB) checkReader(ctx context.Context, s Server, c *Capture, logger *slog.Logger) error {
	var reader string
	var process int
	err := db.QueryRow(ctx, `SELECT coalesce(application_name, ''), pid FROM pg_replication_slots JOIN pg_stat_activity ON pid = active_pid
		WHERE slot_name = $1`, c.Slot).Scan(&reader, &process)
	switch {
	case err == pgx.ErrNoRows:
		return nil
	case err != nil || reader == s.readerName():
		return err
	case reader == "moldau" || s.Connector == "": // release 0.2.0 gives no name, and a config that is only tested has none
		logger.Warn(fmt.Sprintf("slot.name: slot %s is being read; unless that is this connector, choose another name", c.Slot))
		return nil
	}
	return problem("slot.name", "slot %s is being read by %q (process %d of the server); each connector needs a slot of its own, "+
		"so choose another name, or stop that reader", c.Slot, reader, process)
}

func (db DB) checkReading(ctx context.Context, s Server, c *Capture, p Plan) error {
	if !c.Snapshot {
		return nil
	}
	rows, _ := db.Query(ctx, `SELECT * FROM (SELECT relnamespace::regnamespace || '.' || quote_ident(relname), CASE
			WHEN NOT has_schema_privilege(relnamespace, 'USAGE') THEN format('GRANT USAGE ON SCHEMA %s TO %I', relnamespace::regnamespace, current_user)
			WHEN NOT has_table_privilege(oid, 'SELECT') THEN format('GRANT SELECT ON %s.%I TO %I', relnamespace::regnamespace, relname, current_user)
			WHEN row_security_active(oid) THEN format('ALTER ROLE %I BYPASSRLS', current_user) END AS fix
		FROM pg_class WHERE oid = ANY ($1)) t WHERE fix IS NOT NULL LIMIT $2`, OIDs(p.Tables), problemsMax)
	defer rows.Close()
	var problems []error
	for rows.Next() {
		var table, fix string
		if err := rows.Scan(&table, &fix); err != nil {
			return err
		}
		problems = append(problems, problem("database.user", "user %s may not read all of %s for the snapshot; run %s;", Quote(s.User), table, fix))
	}
	return errors.Join(append(problems, rows.Err())...)
}
