package position

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/signals"
)

// A Position says which events have been delivered. Its slices and maps are never modified.
type Position struct {
	// Begun is false before the first start.
	Begun bool
	// GTIDs has the transactions that are delivered, or that precede the first snapshot.
	GTIDs Set
	// Pieces has the transactions that are delivered in part, by GTID. There can be several, because
	// another server may send transactions in another order.
	Pieces map[string]Piece
	// Parts describes the snapshot, until the stream has passed the GTIDs of every part.
	Parts []Part
	// Mark is zero if no server is known.
	Mark Mark
	// Lost is zero unless the stream cannot go on from here.
	Lost cdc.Verdict
	// Tracked says that each table that is known has an offset, so that one without is new.
	Tracked bool
	Signals signals.Position
	// Made is the time of the last event, by its [cdc.Clock].
	Made int64
	// Inherited is zero unless Debezium has stored the position, within the next transaction.
	Inherited Inherited
}

// Inherited is how far Debezium has come in the transaction that starts at the offset Begin of File:
// through a number of Events, and then a number of Rows of the next one.
type Inherited struct {
	File   string `json:"file"`
	Begin  int64  `json:"pos"`
	Events int64  `json:"event"`
	Rows   int64  `json:"row"`
}

// A Piece is the start of a transaction. It counts by table, so that it holds for any choice of tables.
type Piece struct {
	Tables map[string]Tally `json:"tables"`
	// Counts has the numbers of events by table, if events are numbered.
	Counts map[string]int64 `json:"counts,omitempty"`
}

// A Tally is the number of some changed rows, and the CRC-32 of their bytes in the log.
type Tally struct {
	Rows int64  `json:"rows"`
	Sum  uint32 `json:"sum"`
}

// A Mark is a place that one server's log has reached. A server that is reset or restored gives its
// GTIDs to new transactions, and only its files show that.
type Mark struct {
	// Server is MySQL's server_uuid or MariaDB's server_id.
	Server string `json:"server"`
	File   string `json:"file"`
	// Created is when the server has begun the file, in seconds since 1970.
	Created uint32 `json:"created"`
	Offset  int64  `json:"offset"`
}

// Advance returns next, unless that is an earlier place in the same file.
func (m Mark) Advance(next Mark) Mark {
	if m.Server == next.Server && m.File == next.File && m.Created == next.Created {
		next.Offset = max(next.Offset, m.Offset)
	}
	return next
}

// FilesTo returns by how much a file's number exceeds that of the mark's, or 0 and false if it is of another series.
func (m Mark) FilesTo(file string) (distance int, known bool) {
	series := strings.TrimRight(m.File, "0123456789")
	from, fromErr := strconv.Atoi(strings.TrimPrefix(m.File, series))
	to, toErr := strconv.Atoi(strings.TrimPrefix(file, series))
	if fromErr != nil || toErr != nil {
		return 0, false
	}
	return to - from, true
}

// A Part is the range of rows that one view of the database has delivered.
//
// Rows are read in the order of table name and primary key. A view does not survive its connection or
// the rebuilding of a table, and then the remaining rows come from a later one. A part starts after the
// part before it. The stream starts at the GTIDs of the first part, and leaves out the changes that a
// row's part already contains.
type Part struct {
	GTIDs Set `json:"gtids"`
	// Database and Table name the last table. They are empty in the last part of a complete snapshot.
	Database string `json:"database,omitempty"`
	Table    string `json:"table,omitempty"`
	// Key has the last row's key as the server has sent it, and Order describes its columns. Both are
	// empty after a whole table.
	Key   [][]byte `json:"key,omitempty"`
	Order string   `json:"order,omitempty"`
	// Void says that the stream has truncated or redefined the table after this part and before the
	// next. That can void rows of later parts, so no further change of it is left out.
	Void bool `json:"void,omitempty"`
}

// EmptyPart returns a part that ends before every table.
func EmptyPart(gtids Set) Part { return Part{GTIDs: gtids, Table: "-"} }

// CompareNames gives the order in which a snapshot reads tables.
func CompareNames(a, b cdc.Name) int {
	return cmp.Or(cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Table, b.Table))
}

func (p Part) last() cdc.Name { return cdc.Name{Schema: p.Database, Table: p.Table} }

// Splits reports whether the part ends within a table.
func (p Part) Splits(table cdc.Name) bool { return len(p.Key) > 0 && p.last() == table }

// Finishes reports whether no row of a table is left for later parts.
func (p Part) Finishes(table cdc.Name) bool {
	return p.Table == "" || CompareNames(table, p.last()) <= 0 && !p.Splits(table)
}

// InSnapshot reports whether a snapshot has begun and is not complete.
func (p Position) InSnapshot() bool { return len(p.Parts) > 0 && p.Parts[len(p.Parts)-1].Table != "" }

// After returns the position after a transaction.
func (p Position) After(g GTID) Position {
	p.GTIDs = p.GTIDs.With(g)
	if len(p.Pieces) > 0 {
		p.Pieces = maps.Clone(p.Pieces)
		delete(p.Pieces, g.String())
	}
	if n := len(p.Parts); n > 0 && p.GTIDs.Contains(p.Parts[n-1].GTIDs) {
		p.Parts = nil
	}
	return p
}

// Within returns the position after a piece of a transaction.
func (p Position) Within(g GTID, piece Piece) Position {
	pieces := map[string]Piece{}
	maps.Copy(pieces, p.Pieces)
	pieces[g.String()] = piece
	p.Pieces = pieces
	return p
}

// shaping returns the transactions that have shaped the topics, in whole or in part.
func (p Position) shaping() []run {
	runs := slices.Clone(p.GTIDs.runs)
	for text := range p.Pieces {
		begun, _ := ParseSet(text) // another text names no transaction
		runs = append(runs, begun.runs...)
	}
	for _, part := range p.Parts {
		runs = append(runs, part.GTIDs.runs...)
	}
	return runs
}

// HeldBy reports whether a set has all transactions that have shaped the topics.
func (p Position) HeldBy(s Set) bool { return !slices.ContainsFunc(p.shaping(), s.lacks) }

// MissingFrom is like HeldBy for MariaDB's gtid_binlog_state, which has the last GTID of each server in each domain.
func (p Position) MissingFrom(state string) (missing GTID, found bool) {
	var latest []run
	for text := range strings.SplitSeq(state, ",") {
		one, _ := ParseSet(text) // another text names no transaction
		latest = append(latest, one.runs...)
	}
	for _, r := range p.shaping() {
		if !slices.ContainsFunc(latest, func(l run) bool { return l.Source == r.Source && l.Server == r.Server && l.Number >= r.Number }) {
			return r.GTID, true
		}
	}
	return GTID{}, false
}

// InParts reports whether the snapshot already contains a transaction's change to a row of a table.
// within reports whether the row is at or before a part's Key.
func (p Position) InParts(table cdc.Name, g GTID, within func(Part) (bool, error)) (bool, error) {
	for _, part := range p.Parts {
		switch {
		case part.Finishes(table):
			return part.GTIDs.Has(g), nil
		case !part.Splits(table):
		case part.Void:
			return false, nil
		case part.GTIDs.Has(g): // and so has each later part
			return true, nil
		default:
			if found, err := within(part); found || err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// ReadAfter reports whether the snapshot has read all of a table after a transaction.
func (p Position) ReadAfter(table cdc.Name, g GTID) bool {
	contained, _ := p.InParts(table, g, func(Part) (bool, error) { return true, nil })
	return contained
}

// Void returns the position after a statement on a table that the snapshot has read before it, at least in part.
func (p Position) Void(table cdc.Name) Position {
	p.Parts = slices.Clone(p.Parts)
	for i, part := range p.Parts {
		p.Parts[i].Void = part.Void || part.Splits(table)
	}
	return p
}
