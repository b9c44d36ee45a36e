package capture

import (
	"cmp"
	"context"
	"fmt"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// A session is a connection for queries, with what is known of its server.
type session struct {
	*catalog.DB
	cfg    *Config
	types  *types.Server
	status catalog.Status
	topics map[string]cdc.Name // of the captured tables that have been seen
}

func (c *Config) connect(ctx context.Context) (*session, error) {
	db, err := catalog.Connect(ctx, c.Address)
	if err != nil {
		return nil, err
	}
	s := &session{DB: db, cfg: c, topics: map[string]cdc.Name{}}
	if s.types, err = types.ReadServer(ctx, db, db.MariaDB); err != nil {
		db.Close()
		return nil, err
	}
	return s, nil
}

// checkServer adds what keeps the log from being read, and otherwise reads its filters.
func (s *session) checkServer(ctx context.Context, f *findings.Findings) (catalog.Grants, error) {
	grants, err := s.Grants(ctx)
	if err != nil {
		return nil, err
	}
	s.CheckGrants(grants, f)
	if err = s.CheckSettings(ctx, f); err == nil && f.Err() == nil {
		s.status, err = s.Status(ctx)
	}
	return grants, err
}

// prepare repeats the checks that a restart or a failover of the server can change the result of.
func (s *session) prepare(ctx context.Context) error {
	var f findings.Findings
	if _, err := s.checkServer(ctx, &f); err != nil {
		return err
	}
	if f.Err() == nil {
		return s.admitAll(ctx)
	}
	if row, err := s.Row(ctx, "SELECT @@global.log_bin + 0"); err == nil && row[0] == "0" {
		return unloggedError{f.Err()}
	}
	return f.Err()
}

func (s *session) admitAll(ctx context.Context) error {
	tables, err := s.Tables(ctx, s.cfg.Includes)
	for _, t := range tables {
		if err := s.admit(ctx, t); err != nil {
			return err
		}
	}
	return err
}

// A filteredError says that the server does not log a captured table.
type filteredError struct {
	table  cdc.Name
	status catalog.Status
}

func (e filteredError) Error() string {
	return fmt.Sprintf("the server's binlog-do-db or binlog-ignore-db keeps the changes of table %s out of its log; exclude the table, "+
		"or restart the server without that option, after which the table needs a new snapshot", e.table)
}

// An unloggedError says that the server runs without a binary log.
type unloggedError struct{ error }

// admit fails if a table's changes would be missing, or mixed with those of another table.
func (s *session) admit(ctx context.Context, t catalog.Table) error {
	if !s.status.Logs(t.Schema) {
		return filteredError{table: t.Name, status: s.status}
	}
	topic := s.cfg.Events.Topic(t.Schema, t.Table)
	if other, taken := s.topics[topic]; taken && other != t.Name {
		if rival, err := s.Table(ctx, other); err != nil || rival.Name == other {
			return cmp.Or(err, cdc.SharedTopic(catalog.QuoteTable(other), catalog.QuoteTable(t.Name), topic, EscapingStrategy))
		}
	}
	s.topics[topic] = t.Name
	return t.Check()
}

// describe returns a table as it is now. It has no columns if the user sees no such table.
func (s *session) describe(ctx context.Context, name cdc.Name) (*layout, error) {
	columns, err := s.types.Columns(ctx, s, name)
	if err != nil {
		return nil, err
	}
	return s.cfg.newLayout(name, columns)
}
