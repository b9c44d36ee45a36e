package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Limits of one statement, well below those of the servers. A larger row is sent alone.
const (
	statementRows  = 500
	statementCells = 20_000
	statementBytes = 1 << 20
	// copyRows is the fewest inserts for which COPY is used. A single row never is, so that an error
	// can be traced to a parameter.
	copyRows = 8
)

// apply runs the statements of changes in their order, joining neighbours of the same shape.
func apply(ctx context.Context, db database, changes []change) error {
	for len(changes) > 0 {
		run := changes[:sameShape(changes)]
		changes = changes[len(run):]
		if run[0].op == opNone {
			continue
		}
		if err := applyRun(ctx, db, run); err != nil {
			return fmt.Errorf("writing to table %s: %w", run[0].table.quoted, err)
		}
	}
	return nil
}

// errAltered says that values were encoded for columns that have other types by now.
var errAltered = errors.New("a table was altered")

// checkTypes runs after apply, whose locks keep the tables as they are until the transaction ends.
func checkTypes(ctx context.Context, db database, changes []change) error {
	var checked []*table
	for i := range changes {
		t := changes[i].table
		if t == nil || slices.Contains(checked, t) {
			continue
		}
		checked = append(checked, t)
		columns, err := db.declaredTypes(ctx, t)
		if err != nil {
			return err
		}
		for _, row := range columns {
			if c := t.byName[row[0]]; c != nil && c.declared != row[1] {
				return errAltered
			}
		}
	}
	return nil
}

// sameShape returns how many changes at the start have the same operation and columns.
func sameShape(changes []change) (n int) {
	first := &changes[0]
	for n = 1; n < len(changes); n++ {
		if c := &changes[n]; c.op != first.op || c.role != first.role || c.table != first.table || c.keys != first.keys || !slices.Equal(c.columns, first.columns) {
			break
		}
	}
	return n
}

func applyRun(ctx context.Context, db database, run []change) error {
	if bulk, ok := db.(copier); ok && run[0].copyable() && len(run) >= copyRows {
		return bulk.copy(ctx, run[0].table, run[0].columns, func(yield func([]cell) bool) {
			for i := 0; i < len(run) && yield(run[i].cells); i++ {
			}
		})
	}
	stepwise := run[0].op == opUpsert && run[0].stepwise()
	for len(run) > 0 {
		if stepwise {
			if err := upsertStepwise(ctx, db, run[0]); err != nil {
				return err
			}
			run = run[1:]
			continue
		}
		part := run[:fitStatement(run)]
		run = run[len(part):]
		matched, err := execute(ctx, db, part...)
		if err != nil {
			return err
		}
		if part[0].op == opUpdate && matched == 0 {
			part[0].table.missedUpdate = true
		}
		if part[0].op == opPatch && matched == 0 {
			if err := insertPatch(ctx, db, part[0]); err != nil {
				return err
			}
		}
	}
	return nil
}

// execute runs the one statement of some changes, and returns the number of rows that it matched.
func execute(ctx context.Context, db database, changes ...change) (int64, error) {
	s := statement{db: db}
	s.write(changes)
	matched, err := db.exec(ctx, s.text.String(), s.args...)
	if r, ok := errors.AsType[*rejection](err); ok && s.blamed(r) != nil {
		return 0, fmt.Errorf("field %q: %w", s.blamed(r).name, err)
	}
	return matched, err
}

func upsertStepwise(ctx context.Context, db database, c change) error {
	c.op = opPatch
	if matched, err := execute(ctx, db, c); err != nil || matched > 0 {
		return err
	}
	if c.hasIdentity() && c.role != roleWriter { // the row may be there with another identity
		if _, err := execute(ctx, db, c.deletion()); err != nil {
			return err
		}
	}
	c.op = opInsert
	_, err := execute(ctx, db, c)
	return err
}

// insertPatch handles a patch that has found no row.
func insertPatch(ctx context.Context, db database, c change) error {
	if c.absent != "" {
		return rejectf("field %.100q is marked as unchanged, but the table has no row with this key; give the source table REPLICA IDENTITY FULL, or take a new snapshot", c.absent)
	}
	c.op = opUpsert
	if c.stepwise() {
		c.op = opInsert // replacing the row would lose the values that the patch lacks
	}
	_, err := execute(ctx, db, c)
	return err
}

// fitStatement returns how many changes at the start of a run go into one statement.
func fitStatement(run []change) int {
	var keys map[string]bool
	switch op := run[0].op; {
	case op == opUpsert && run[0].table.dialect == postgresDialect:
		keys = map[string]bool{} // a statement cannot change a row twice
	case op == opUpdate, op == opPatch, op == opTruncate:
		return 1
	}
	run = run[:min(len(run), statementRows, statementCells/len(run[0].columns))]
	size := 0
	for i, c := range run {
		for _, value := range c.cells {
			size += len(value)
		}
		if i > 0 && size > statementBytes {
			return i
		}
		if keys != nil {
			key := string(slices.Concat(c.cells[:c.keys]...)) // a false match only ends the statement early
			if keys[key] {
				return i
			}
			keys[key] = true
		}
	}
	return len(run)
}
