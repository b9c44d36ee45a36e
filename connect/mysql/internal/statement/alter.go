package statement

import (
	"fmt"
	"slices"
	"strings"
)

// A ColumnEffect is what has happened to a column.
type ColumnEffect struct {
	// From is empty for a column that is added, and To for one that is dropped.
	From, To string
	// Type is zero unless the column is added or redefined.
	Type Type
	// Computed says that the server may have made up values: anything but NULL in a new column, and
	// otherwise more than a conversion to Type that fails if a value does not fit.
	Computed bool
	// IfMissing says that an existing column was left alone.
	IfMissing bool
}

// A Type is the type of a column.
type Type struct {
	// Name is in lower case.
	Name string
	// Arguments are the length and scale, or the members.
	Arguments []string
}

// An alteration collects the effects of the clauses of an ALTER TABLE.
type alteration struct {
	Effect
	others []Effect
}

func (p parser) alter() Statement {
	p.accept("ONLINE")
	ignores := p.accept("IGNORE")
	p.accept("ONLINE")
	if !p.accept("TABLE") {
		return Statement{}
	}
	p.accept("IF EXISTS")
	a := alteration{Effect: Effect{Name: p.table()}}
	if ignores {
		a.replace("ALTER IGNORE may have deleted or changed rows")
	}
	p.skipWait()
	for _, clause := range p.list() {
		if a.partitions(clause, p) || clause.at("ORDER BY") { // these end the statement, with a list of their own
			break
		}
		a.clause(clause)
	}
	return Statement{Kind: Alter, Tables: append([]Effect{a.Effect}, a.others...)}
}

func (a *alteration) replace(reason string) {
	a.Rows.MarkRemoved(reason)
	a.Rows.Stale = true
}

func (a *alteration) fill(reason string) {
	a.replace(reason)
	a.Filled = true
}

// partitions reports whether a clause of a statement is about partitions.
func (a *alteration) partitions(p, whole parser) bool {
	switch {
	case p.at("DROP PARTITION", "TRUNCATE PARTITION", "DISCARD PARTITION"):
		a.Rows.MarkRemoved("a partition was dropped or truncated")
	case p.at("REORGANIZE PARTITION"):
		if whole.seek("INTO") && whole.group().has("VALUES IN") { // rows that no new list has are deleted
			a.Rows.MarkRemoved("partitions by list were reorganized")
		}
	case p.at("IMPORT PARTITION"):
		a.fill("a tablespace was imported")
	case p.at("EXCHANGE PARTITION", "CONVERT PARTITION") && p.seek("TABLE"):
		a.fill("rows were moved between a partition and a table")
		a.others = append(a.others, Effect{Name: p.table(), Rows: a.Rows, Filled: true})
	case p.accept("CONVERT TABLE"):
		a.Rows.MarkStale("a table became a partition")
		a.Filled = true
		a.others = append(a.others, Effect{Name: p.table(), Dropped: true})
	default:
		return p.accept("ADD", "COALESCE", "ANALYZE", "CHECK", "OPTIMIZE", "REBUILD", "REPAIR") && p.at("PARTITION")
	}
	return true
}

var (
	// constraints start what ADD and DROP can name besides a column.
	constraints = []string{"INDEX", "KEY", "UNIQUE", "FULLTEXT", "SPATIAL", "VECTOR INDEX", "VECTOR KEY", "FOREIGN", "CHECK", "CONSTRAINT", "PRIMARY", "PERIOD FOR", "PERIOD IF"}
	// harmless starts the clauses that change no row. So does NAME = VALUE.
	harmless = strings.Fields(`ALGORITHM ALTER AUTOEXTEND_SIZE AUTO_INCREMENT AVG_ROW_LENGTH CHAR CHARACTER CHARSET CHECKSUM COLLATE COMMENT COMPRESSION
		DATA DEFAULT DELAY_KEY_WRITE DISABLE ENABLE ENCRYPTION ENGINE ENGINE_ATTRIBUTE FORCE INDEX KEY_BLOCK_SIZE LOCK MAX_ROWS MIN_ROWS PACK_KEYS PAGE_CHECKSUM
		PARTITION REMOVE ROW_FORMAT SECONDARY_ENGINE SECONDARY_LOAD SECONDARY_UNLOAD STATS_AUTO_RECALC STATS_PERSISTENT STATS_SAMPLE_PAGES STORAGE
		TABLESPACE TRANSACTIONAL UPGRADE WITH WITHOUT`)
)

func (a *alteration) clause(p parser) {
	switch {
	case p.has("SYSTEM VERSIONING"):
		a.replace("system versioning has changed")
	case p.has("ENGINE BLACKHOLE", "ENGINE = BLACKHOLE"), p.at("DISCARD"):
		a.Rows.MarkRemoved("the rows were discarded")
	case p.at("IMPORT"):
		a.fill("a tablespace was imported")
	case p.accept("ADD"):
		a.add(p)
	case p.accept("DROP"):
		if !a.constraint(p) {
			a.Columns = append(a.Columns, ColumnEffect{From: p.existingColumn()})
		}
	case p.accept("MODIFY"):
		name := p.existingColumn()
		a.redefine(name, name, p)
	case p.accept("CHANGE"):
		from, to := p.existingColumn(), p.column()
		a.redefine(from, to, p)
	case p.accept("RENAME"):
		a.rename(p)
	case p.accept("CONVERT TO"):
		if !p.Strict || p.names("binary") {
			a.replace("the table's texts were converted")
		}
	case p.at(harmless...):
	default:
		if first := p.next(); !p.at("=") {
			a.fill(fmt.Sprintf("the effect of ALTER TABLE %.40s is not known", first.text))
		}
	}
}

func (p *parser) existingColumn() string {
	p.accept("COLUMN")
	p.accept("IF EXISTS")
	return p.column()
}

// names reports whether a token is a name, with any quotes.
func (p parser) names(name string) bool {
	return slices.ContainsFunc(p.tokens, func(t token) bool { return strings.EqualFold(t.text, name) })
}

// constraint reports whether p is at an index or a constraint.
func (a *alteration) constraint(p parser) bool {
	if p.has("PRIMARY KEY") {
		a.Rows.MarkStale("the primary key was redefined")
	}
	return p.at(constraints...)
}

func (a *alteration) add(p parser) {
	p.accept("COLUMN")
	ifMissing := p.accept("IF NOT EXISTS")
	if p.at("(") {
		p = p.group()
	}
	for _, d := range p.list() {
		if a.constraint(d) {
			continue
		}
		c := ColumnEffect{To: d.column(), IfMissing: ifMissing}
		// Without explicit_defaults_for_timestamp, a TIMESTAMP is NOT NULL unless it says otherwise.
		required := d.has("NOT NULL", "KEY") || d.at("TIMESTAMP") && !d.has("NULL")
		c.Computed = required || d.generates() || d.has("DEFAULT") && !d.has("DEFAULT NULL")
		c.Type = d.columnType()
		a.Columns = append(a.Columns, c)
	}
}

func (p parser) generates() bool { return p.has("AS", "AUTO_INCREMENT", "SERIAL") }

func (a *alteration) redefine(from, to string, p parser) {
	a.constraint(p)
	computed := !p.Strict || p.generates() || p.names("binary") || p.has("BYTE")
	a.Columns = append(a.Columns, ColumnEffect{From: from, To: to, Type: p.columnType(), Computed: computed})
}

func (p parser) columnType() Type {
	return Type{Name: strings.ToLower(p.next().text), Arguments: p.group().texts()}
}

func (a *alteration) rename(p parser) {
	switch {
	case p.at("INDEX", "KEY"):
	case p.at("COLUMN"):
		from := p.existingColumn()
		p.accept("TO")
		a.Columns = append(a.Columns, ColumnEffect{From: from, To: p.column()})
	default:
		p.accept("TO", "AS", "=")
		if to := p.table(); to != a.Name {
			a.To = to
		}
	}
}
