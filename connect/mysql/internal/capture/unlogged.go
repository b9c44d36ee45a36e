package capture

import (
	"context"
	"fmt"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// An unloggedChange is a reason why a table may have changed in a way that the log does not describe.
type unloggedChange struct {
	table  cdc.Name
	reason string
}

// unlogged handles such a change by the current transaction, as the user has chosen.
func (s *stream) unlogged(h Handling, tables []cdc.Name, reason string) error {
	for _, name := range tables {
		change := unloggedChange{table: name, reason: reason}
		if s.inSnapshot(name) || slices.Contains(s.tx.handled, change) {
			continue
		}
		s.tx.handled = append(s.tx.handled, change)
		switch {
		case h.Mode == "fail":
			return fmt.Errorf("the log may lack changes of %s: %s. Set %s=snapshot to read again what may have changed, "+
				"with skipped.operations=none so that copies are emptied first; or set it to warn, to go on without the changes", some(tables), reason, h.Setting)
		case h.Mode == "snapshot":
			s.reread(name, reason)
		case s.warned[change]:
			s.unrepaired.Inc()
		default:
			s.warned[change] = true
			s.report(name, reason, "a table may have changed without events, so a copy may differ; further cases are only counted")
		}
	}
	return nil
}

// unloggedAnywhere is unlogged for a change that can be in any table.
func (s *stream) unloggedAnywhere(ctx context.Context, reason string) error {
	tables, err := s.db.Tables(ctx, s.Includes)
	if err != nil {
		return err
	}
	names := make([]cdc.Name, len(tables))
	for i, t := range tables {
		names[i] = t.Name
	}
	return s.unlogged(s.Unlogged, names, reason)
}

func some(tables []cdc.Name) string {
	if len(tables) == 1 {
		return "table " + tables[0].String()
	}
	return fmt.Sprintf("table %s and %d more", tables[0], len(tables)-1)
}
