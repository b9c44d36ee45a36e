package capture

import (
	"context"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/statement"
)

// statement handles DDL, and changes in statement format. Their text is in no message, because it can
// have passwords and the values of masked columns.
func (s *stream) statement(ctx context.Context, e *binlog.Event) error {
	text, err := s.db.types.Text(ctx, s.db, e.Session.Collation, string(e.Data))
	if err != nil {
		return err
	}
	parsed := statement.Parse(text, statement.Context{
		Database:           e.Session.Database,
		ANSIQuotes:         e.Session.ANSIQuotes,
		NoBackslashEscapes: e.Session.NoBackslashEscapes,
		Strict:             e.Session.Strict,
		LowerCase:          s.db.LowerCase,
	})
	switch parsed.Kind {
	case statement.Other:
		return nil
	case statement.Write:
		return s.write(ctx, parsed)
	}
	s.tx.defines = true
	for _, effect := range parsed.Tables {
		if parsed.Kind == statement.Truncate {
			if err := s.truncate(ctx, effect.Name); err != nil {
				return err
			}
		}
		for _, name := range []cdc.Name{effect.Name, effect.To} {
			s.forget(name)
			if parsed.Kind != statement.Alter && !s.inSnapshot(name) {
				s.position = s.position.Void(name)
			}
		}
	}
	if err := s.followForeignKeys(ctx, parsed, text); err != nil {
		return err
	}
	return s.define(ctx, parsed)
}

// write handles a change in statement format. Through triggers, views and functions it can reach any
// table. The server's own tables have no triggers, and hosted services write heartbeats to them.
func (s *stream) write(ctx context.Context, parsed statement.Statement) error {
	captured := func(e statement.Effect) bool {
		return s.db.topics[s.Events.Topic(e.Name.Schema, e.Name.Table)] == e.Name
	}
	if len(parsed.Tables) > 0 && catalog.IsSystem(parsed.Tables[0].Name.Schema) && !slices.ContainsFunc(parsed.Tables, captured) {
		return nil
	}
	return s.unloggedAnywhere(ctx, "a session has logged a statement in place of its rows, because its binlog_format is not ROW")
}

// truncate appends the event for a truncation by the current transaction.
func (s *stream) truncate(ctx context.Context, name cdc.Name) error {
	if !s.Includes(name) || s.Events.Skips(cdc.Truncate) || s.inSnapshot(name) {
		return nil
	}
	l, err := s.lastLayout(ctx, name)
	if err != nil {
		return err
	}
	s.records = append(s.records, l.events.Truncate(s.sourceBlock(name, s.tx.origin)))
	s.tx.startRecords++ // a piece counts only rows, so this must not end one
	return nil
}

// lastLayout returns the layout of a table's last change, or else the catalog's.
func (s *stream) lastLayout(ctx context.Context, name cdc.Name) (*layout, error) {
	for _, r := range s.byDefinition {
		if r.name == name && r.layout != nil {
			return r.layout, nil
		}
	}
	return s.db.describe(ctx, name)
}
