package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pglogrepl"

	"github.com/moldau/moldau/connect/postgres/internal/position"
)

// failoverVersion is the first that copies logical slots to standbys.
const failoverVersion = 170000

var errNoFailover = errors.New("a slot follows a failover only from PostgreSQL 17 on; upgrade the server, or set slot.failover=false")

// Identify returns the server's timeline. If that is a later one than known, it also returns its history file.
func (s Server) Identify(ctx context.Context, known position.Timeline) (now position.Timeline, history string, _ error) {
	conn, err := s.ConnectReplication(ctx)
	if err != nil {
		return now, "", err
	}
	defer Close(conn)
	system, err := pglogrepl.IdentifySystem(ctx, conn)
	now = position.Timeline{System: system.SystemID, Number: system.Timeline}
	if err != nil || now.System != known.System || now.Number <= known.Number {
		return now, "", err
	}
	file, err := pglogrepl.TimelineHistory(ctx, conn, now.Number)
	if err != nil {
		return now, "", fmt.Errorf("reading the history of timeline %d: %w", now.Number, err)
	}
	return now, string(file.Content), nil
}

// EnsureFailover marks a slot as one that standbys copy.
func (db DB) EnsureFailover(ctx context.Context, s Server, slot string) error {
	var marked *bool // null if the server lacks the column
	err := db.QueryRow(ctx, "SELECT (to_jsonb(s)->>'failover')::boolean FROM pg_replication_slots s WHERE slot_name = $1", slot).Scan(&marked)
	switch {
	case err != nil:
		return err
	case marked == nil:
		return errNoFailover
	case *marked:
		return nil
	}
	conn, err := s.ConnectReplication(ctx)
	if err != nil {
		return err
	}
	defer Close(conn)
	return conn.Exec(ctx, "ALTER_REPLICATION_SLOT "+Quote(slot)+" (FAILOVER true)").Close()
}
