package capture

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/position"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// A review compares a config with the server.
type review struct {
	*Config
	findings.Findings
	db      *session
	grants  catalog.Grants
	all     []catalog.Table
	columns map[cdc.Name][]string // of the captured tables
}

// Review returns what is wrong with a config, or may surprise its user. It changes nothing.
func (c *Config) Review(ctx context.Context) (findings.Findings, error) {
	db, err := c.connect(ctx)
	if err != nil {
		return findings.Findings{}, err
	}
	defer db.Close()
	r := &review{Config: c, db: db, columns: map[cdc.Name][]string{}}
	if r.grants, err = db.checkServer(ctx, &r.Findings); err != nil {
		return r.Findings, err
	}
	if r.all, err = db.Tables(ctx, func(cdc.Name) bool { return true }); err != nil {
		return r.Findings, err
	}
	for _, check := range []func(context.Context) error{r.checkLog, r.checkTables, r.checkPatterns, r.checkForeignKeys} {
		if err := check(ctx); err != nil {
			return r.Findings, err
		}
	}
	r.checkDatabases()
	return r.Findings, nil
}

// checkMasks repeats the review of the patterns that hide columns, before a snapshot reads some tables.
// A column or its table may have been renamed since, and the stream would tell only afterwards.
func (s *session) checkMasks(ctx context.Context, tables []*layout) (err error) {
	hiding := slices.DeleteFunc(slices.Clone(s.cfg.Patterns), func(p findings.Pattern) bool { return !p.Hides })
	if len(hiding) == 0 {
		return nil
	}
	r := &review{Config: new(*s.cfg), db: s, columns: map[cdc.Name][]string{}}
	r.Patterns = hiding
	for _, l := range tables {
		r.columns[l.name] = columnNames(l.columns)
	}
	if r.all, err = s.Tables(ctx, func(cdc.Name) bool { return true }); err == nil {
		err = r.checkPatterns(ctx)
	}
	return cmp.Or(err, r.Err())
}

func (r *review) checkLog(ctx context.Context) error {
	if r.Err() != nil {
		return nil
	}
	if r.db.status.Only != "" || r.db.status.Ignored != "" {
		r.Warn("database.hostname", "the server has binlog-do-db or binlog-ignore-db, so it does not log TRUNCATE or DDL "+
			"from a session whose current database is filtered; restart it without these options")
	}
	_, err := binlog.End(ctx, r.db.DB)
	return err
}

func (r *review) checkTables(ctx context.Context) error {
	signalled := r.Signals.Table == ""
	for _, t := range r.all {
		signalled = signalled || t.String() == r.Signals.Table
		if r.passesOver(t.Name) {
			r.Warn("table.include.list", workingTable, t)
		}
		if !r.Includes(t.Name) {
			continue
		}
		if err := r.checkTable(ctx, t); connect.IsRetriable(err) {
			return err
		} else if err != nil {
			r.Reject("table.include.list", "%w", err)
		}
	}
	if !signalled {
		r.Reject("signal.data.collection", "the user sees no table %s; write it as DATABASE.TABLE, create it, or grant SELECT on it", r.Signals.Table)
	}
	return nil
}

func (r *review) checkTable(ctx context.Context, t catalog.Table) error {
	if err := r.db.admit(ctx, t); err != nil {
		return err
	}
	if r.Initial {
		if err := r.db.CheckReadable(ctx, t.Name); err != nil {
			return err
		}
	}
	l, err := r.db.describe(ctx, t.Name)
	if err != nil {
		return err
	}
	r.columns[t.Name] = columnNames(l.columns)
	r.checkKey(l)
	switch keyless := l.events.KeyColumns() == nil; {
	case r.Initial && !t.Transactional() && keyless:
		return fmt.Errorf("table %s has no key and the engine %s, so a row that is written during the snapshot would be there twice; "+
			"add a primary key, convert it to InnoDB, or exclude it", t, t.Engine)
	case r.Initial && !t.Transactional():
		r.Warn("table.include.list", "table %s has the engine %s, so its snapshot holds up writers, and may contain changes that follow it as events", t, t.Engine)
	case keyless:
		r.Warn("message.key.columns", "table %s has no primary key, so its events have no key, and it cannot be read again while changes stream", t)
	}
	return nil
}

func (r *review) checkKey(l *layout) {
	if err := r.checkMaskedKey(l); err != nil {
		r.Reject("message.key.columns", "%w", err)
		return
	}
	for _, column := range l.events.KeyNames() {
		if name := l.name.String() + "." + column; !r.Secrecy.Exposes(name) && !r.Secrecy.Unmasked(name) {
			r.Warn("message.key.columns", "column %s is excluded or truncated in the value, but the key has it as it is; name other columns here to hide it", name)
		}
	}
}

func columnNames(columns []types.Column) (names []string) {
	for _, c := range columns {
		names = append(names, c.Name)
	}
	return names
}

func (r *review) checkPatterns(ctx context.Context) error {
	for _, p := range r.Patterns {
		switch matched, err := r.matches(ctx, p); {
		case err != nil:
			return err
		case matched:
		case p.Setting == "table.include.list":
			r.Reject(p.Setting, "%q matches no table that the user sees in the captured databases; write it as DATABASE.TABLE, create the table first, "+
				"or run: GRANT SELECT ON DATABASE.TABLE TO %s", p.Text, r.db.Account)
		default:
			r.Unmatched(p)
		}
	}
	return nil
}

func (r *review) matches(ctx context.Context, p findings.Pattern) (bool, error) {
	for _, t := range r.all {
		if p.Matches(t.Name, r.columns[t.Name]) && (p.Setting != "table.include.list" || r.Includes(t.Name)) {
			return true, nil
		}
	}
	for _, t := range r.all { // the columns of other tables are read only now
		if p.Of == findings.Columns && r.columns[t.Name] == nil {
			columns, err := r.db.types.Columns(ctx, r.db, t.Name)
			if r.columns[t.Name] = columnNames(columns); err != nil || p.Matches(t.Name, r.columns[t.Name]) {
				return true, err
			}
		}
	}
	return false, nil
}

var cascadeOutcomes = map[string]string{
	"fail":     "the task stops; make the key RESTRICT, or set this to snapshot or warn",
	"snapshot": "all rows are read again",
	"warn":     "a copy may differ",
}

func (r *review) checkForeignKeys(ctx context.Context) error {
	cascades, err := r.db.Cascades(ctx)
	for _, parent := range slices.SortedFunc(maps.Keys(cascades), position.CompareNames) {
		for _, key := range cascades[parent] {
			if tables := cascades.Reach(key.Child, r.Includes); len(tables) > 0 {
				r.Warn(r.Cascading.Setting, "a foreign key of %s can change %s, which the server does not log. When a change of %s may have cascaded, %s",
					key.Child, some(tables), parent, cascadeOutcomes[r.Cascading.Mode])
			}
		}
	}
	return err
}

// checkDatabases checks the grants that the snapshot needs on the databases of the captured tables.
func (r *review) checkDatabases() {
	if !r.Initial {
		return
	}
	listed := slices.ContainsFunc(r.Patterns, func(p findings.Pattern) bool { return p.Setting == "table.include.list" })
	mayLockTables, last := true, ""
	for _, t := range r.all {
		if t.Schema == last || !r.Includes(t.Name) {
			continue
		}
		last = t.Schema
		mayLockTables = mayLockTables && r.grants.OnDatabase(t.Schema, "LOCK TABLES")
		if !listed && !r.grants.OnDatabase(t.Schema, "SELECT") {
			r.Warn("database.user", "database %s may have tables that the user does not see, whose first change stops the task; "+
				"set table.include.list, or run: GRANT SELECT ON %s.* TO %s", t.Schema, catalog.Quote(t.Schema), r.db.Account)
		}
	}
	switch {
	case last == "" && !listed:
		r.Warn("database.user", "the user sees no table to capture; if there are some, run: GRANT SELECT ON DATABASE.* TO %s", r.db.Account)
	case mayLockTables || !r.MayLock || r.db.MariaDB:
	case r.grants.Global("RELOAD"):
		r.Warn("database.user", "on a busy server the snapshot starts with FLUSH TABLES WITH READ LOCK, after which a long query holds up "+
			"its table until it ends; to avoid that, run: GRANT LOCK TABLES ON *.* TO %s", r.db.Account)
	default:
		r.Reject("database.user", "%w", r.db.LockGrant())
	}
}
