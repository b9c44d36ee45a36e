package capture

import (
	"context"
	"fmt"
	"maps"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/secrecy"
	"github.com/moldau/moldau/connect/mysql/internal/binlog"
	"github.com/moldau/moldau/connect/mysql/internal/catalog"
	"github.com/moldau/moldau/connect/mysql/internal/types"
)

// namesMax bounds the caches by table, for a server on which tables come and go.
const namesMax = 10_000

// A relation is a table as it was when a change was made.
type relation struct {
	name   cdc.Name
	quoted string
	// captured is false for a table that matters only because foreign keys refer to it.
	captured bool
	// decoder is nil if the log lacks the table's definition. layout is then nil, as it is unless captured.
	decoder       *types.Decoder
	layout        *layout
	before, after cdc.Row // reused for each row
	cascades      []cascade
	current       secrecy.Table // as the catalog has it
	noticed       bool          // the ledger has the layout
}

type relations struct {
	wanted       map[string]bool      // by database, NUL and table
	byDefinition map[string]*relation // by the bytes in the log
	byID         map[uint64]*relation // within the transaction
}

func newRelations() relations {
	return relations{wanted: map[string]bool{}, byDefinition: map[string]*relation{}, byID: map[uint64]*relation{}}
}

// wants reports whether the changes of a table are captured, or can cascade to one that is.
func (s *stream) wants(database, table []byte) bool {
	key := append(append(append(make([]byte, 0, 128), database...), 0), table...)
	wanted, known := s.wanted[string(key)]
	if !known {
		if len(s.wanted) >= namesMax {
			clear(s.wanted)
		}
		wanted = len(s.keys.Reach(s.db.Name(string(database), string(table)), s.Includes)) > 0
		s.wanted[string(key)] = wanted
	}
	return wanted
}

func (s *stream) mapTable(ctx context.Context, e *binlog.Event) (err error) {
	r := s.byDefinition[string(e.Data)]
	if r == nil {
		if r, err = s.describe(ctx, e); err != nil {
			return err
		}
		if len(s.byDefinition) >= namesMax {
			clear(s.byDefinition)
		}
		s.byDefinition[string(e.Data)] = r
	}
	s.byID[e.TableID] = r
	return nil
}

// forget has a table described anew, because DDL can change what only the catalog says of it.
func (s *stream) forget(name cdc.Name) {
	maps.DeleteFunc(s.byDefinition, func(_ string, r *relation) bool { return r.name == name })
}

// describe joins the log's description of a table with the catalog's.
func (s *stream) describe(ctx context.Context, e *binlog.Event) (*relation, error) {
	m, err := s.db.types.ParseTable(e.Data)
	if err != nil {
		return nil, err
	}
	name := s.db.Name(m.Database, m.Table)
	r := &relation{name: name, quoted: catalog.QuoteTable(name)}
	if r.captured, err = s.captures(ctx, name); err != nil || !m.Full {
		return r, err
	}
	current, err := s.db.types.Columns(ctx, s.db, name)
	if err != nil {
		return nil, err
	}
	if r.decoder, err = s.db.types.NewDecoder(ctx, s.db, m, current); err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	r.current = secrecy.Table{Name: name, Columns: columnNames(current)}
	columns := r.decoder.Columns()
	r.before, r.after = make(cdc.Row, len(columns)), make(cdc.Row, len(columns))
	r.cascades = s.cascadesOf(name, columns)
	if r.captured {
		r.layout, err = s.newLayout(name, columns)
	}
	return r, err
}

// captures reports whether a table of the log gets events, and fails if they would not describe it.
func (s *stream) captures(ctx context.Context, name cdc.Name) (bool, error) {
	if !s.Includes(name) {
		return false, nil
	}
	table, err := s.db.Table(ctx, name)
	if err != nil || table.Sequence {
		return false, err
	}
	if table.Name != name && s.Initial { // it is gone, or it was hidden from the snapshot
		if err := s.db.CheckReadable(ctx, name); err != nil {
			return false, err
		}
	}
	table.Name = name
	return true, s.db.admit(ctx, table)
}
