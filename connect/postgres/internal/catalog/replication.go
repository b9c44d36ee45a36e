package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Capture says what a connector reads, and through which slot and publication.
type Capture struct {
	Slot, Publication string
	// Autocreate is the value of publication.autocreate.mode.
	Autocreate string
	Snapshot   bool
	// WhenNeeded has a new snapshot taken if changes are lost. Failover has standbys copy the slot.
	WhenNeeded, Failover bool
	// ViaRoot has a new publication send the changes of partitions as those of their partitioned table.
	ViaRoot    bool
	Identities []IdentityRule
	// Includes reports whether a table is captured.
	Includes func(schema, table string) bool
}

// Filter returns the tables that are captured.
func (c *Capture) Filter(tables []Table) []Table {
	return slices.DeleteFunc(slices.Clone(tables), func(t Table) bool { return !c.Includes(t.Schema, t.Name) })
}

// A Slot is the state of a replication slot.
type Slot struct {
	Confirmed pglogrepl.LSN
	// Lag and Retained are the bytes of log after Confirmed, and those that the slot keeps on disk.
	Lag, Retained int64
	// Problem says why the slot is of no use, or is nil.
	Problem error
	// Lost says that the problem is that the server has invalidated the slot.
	Lost bool
}

// Slot returns a slot, or nil if there is none.
func (db DB) Slot(ctx context.Context, name string) (*Slot, error) {
	var s Slot
	var confirmed string
	var ours, lost bool
	err := db.QueryRow(ctx, `SELECT coalesce(confirmed_flush_lsn, '0/0')::text, coalesce(pg_current_wal_lsn() - confirmed_flush_lsn, 0)::bigint,
			coalesce(pg_current_wal_lsn() - restart_lsn, 0)::bigint, (plugin = 'pgoutput' AND database = current_database()) IS TRUE,
			(wal_status = 'lost') IS TRUE
		FROM pg_replication_slots WHERE slot_name = $1`, name).Scan(&confirmed, &s.Lag, &s.Retained, &ours, &lost)
	switch {
	case err == pgx.ErrNoRows:
		return nil, nil
	case err != nil:
		return nil, err
	case !ours:
		s.Problem = fmt.Errorf("slot %s is not a pgoutput slot of this database; choose another slot.name", name)
	case lost:
		s.Lost = true
		s.Problem = Gap{fmt.Errorf("slot %s has lost changes, because it exceeded max_slot_wal_keep_size or was idle for too long", name)}
	}
	s.Confirmed, err = pglogrepl.ParseLSN(confirmed)
	return &s, err
}

// A Gap is an error that says that the changes after a stored offset cannot be had.
type Gap struct{ Cause error }

func (g Gap) Error() string {
	return g.Cause.Error() + "; set snapshot.mode=when_needed to take a new snapshot, with skipped.operations=none to remove deleted rows from copies"
}

// ErrShortLog is the cause of a Gap that no longer shows once the server has written more.
var ErrShortLog = errors.New("the server's log ends before the stored offset")

// CheckResume returns an error unless the slot still has every change from lsn on.
func (db DB) CheckResume(ctx context.Context, name string, lsn pglogrepl.LSN) error {
	slot, err := db.Slot(ctx, name)
	switch {
	case err != nil:
		return err
	case slot == nil:
		return Gap{fmt.Errorf("slot %s does not exist, so the changes since the stored offset %s are lost, unless slot.name is wrong", name, lsn)}
	case slot.Problem != nil:
		return slot.Problem
	case slot.Confirmed > lsn:
		return Gap{fmt.Errorf("slot %s is at %s, beyond the stored offset %s: it was created again, or has another reader, which needs a slot of its own",
			name, slot.Confirmed, lsn)}
	case slot.Confirmed+pglogrepl.LSN(slot.Lag) < lsn:
		return Gap{fmt.Errorf("%w %s: it is another server, or was restored", ErrShortLog, lsn)}
	}
	return nil
}

// DropSlotIfLost drops a slot of this database that the server has invalidated.
func (db DB) DropSlotIfLost(ctx context.Context, name string) error {
	_, err := db.Exec(ctx, `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
		WHERE slot_name = $1 AND database = current_database() AND plugin = 'pgoutput' AND wal_status = 'lost'`, name)
	return err
}

// EnsureSlot creates the slot if it is missing, which waits for the transactions that are running.
// It returns the slot's position.
func (db DB) EnsureSlot(ctx context.Context, name string) (pglogrepl.LSN, error) {
	if _, err := db.Exec(ctx, `SELECT pg_create_logical_replication_slot($1, 'pgoutput')
		WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $1)`, name); err != nil {
		return 0, fmt.Errorf("creating slot %s: %w", name, err)
	}
	switch slot, err := db.Slot(ctx, name); {
	case err != nil:
		return 0, err
	case slot == nil || slot.Problem == nil && slot.Confirmed == 0:
		return 0, fmt.Errorf("another session is creating or dropping slot %s; restart the task when it has finished", name)
	default:
		return slot.Confirmed, slot.Problem
	}
}

// List returns the names of tables as SQL.
func List(tables []Table) string {
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.SQL()
	}
	return strings.Join(names, ", ")
}

// EnsurePublication creates or extends the publication if the config allows it. A connector that
// resumes cannot create it, because PostgreSQL decodes a change with the catalog of its time.
func (db DB) EnsurePublication(ctx context.Context, c *Capture, resuming bool) (created bool, _ error) {
	if err := db.SetIdentities(ctx, c); err != nil {
		return false, err
	}
	p, err := db.Plan(ctx, c)
	switch {
	case err != nil || p.Statement == "":
		return false, err
	case !p.Exists && resuming:
		return false, fmt.Errorf("publication %s does not exist any more; correct publication.name, or %s", Quote(c.Publication), cdc.ResetAdvice)
	case c.Autocreate == "disabled":
		return false, missingPublication(c, p)
	}
	if _, err := db.Exec(ctx, p.Statement); err != nil {
		return false, fmt.Errorf("running %s: %w", p.Statement, err)
	}
	return !p.Exists, nil
}

func missingPublication(c *Capture, p Plan) error {
	return fmt.Errorf("publication %s does not exist, and publication.autocreate.mode is disabled; run %s;", Quote(c.Publication), p.Statement)
}
