package statement

import (
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/ledger"
)

// A Context has what decides how the server has read a statement.
type Context struct {
	Database                       string
	ANSIQuotes, NoBackslashEscapes bool
	// Strict says that a value which does not fit its column would have failed the statement.
	Strict bool
	// LowerCase says that the server ignores the case of the names of tables and databases.
	LowerCase bool
}

// A Kind is the kind of a statement.
type Kind int

// The kinds of statements.
const (
	Other Kind = iota // concerns no table's rows or definition
	Write             // changes rows, and is logged in place of them
	Truncate
	Create
	Alter // also CREATE INDEX and DROP INDEX
	Rename
	Drop
	CreateDatabase
	DropDatabase // also CREATE OR REPLACE DATABASE
)

// A Statement is what matters of a statement to the readers of its tables.
type Statement struct {
	Kind Kind
	// Database is that of a CreateDatabase or DropDatabase.
	Database string
	// Tables are in the order in which the server deals with them. A Write has its target, and then every
	// name that may be a table's. One without Tables has called a function, which may have written anywhere.
	Tables []Effect
}

// An Effect is what has happened to one table.
type Effect struct {
	Name cdc.Name
	// To is the table's new name, or zero.
	To cdc.Name
	// Dropped says that the table is gone, and IfMissing that a Create has left an existing one alone.
	Dropped, IfMissing bool
	Columns            []ColumnEffect
	// Rows is what has happened to the rows, whatever the table was like.
	Rows ledger.Change
	// Filled says that rows have come from elsewhere.
	Filled bool
}

// Parse takes UTF-8.
func Parse(sql string, c Context) Statement { return newParser(sql, c).statement() }

func newParser(sql string, c Context) parser {
	p := parser{Context: c, tokens: c.tokenize(sql)}
	for p.accept("SET STATEMENT") {
		p.seek("FOR")
	}
	return p
}

func (p parser) statement() Statement {
	switch {
	case p.accept("CREATE OR REPLACE DATABASE", "CREATE OR REPLACE SCHEMA", "DROP DATABASE", "DROP SCHEMA"):
		return p.database(DropDatabase)
	case p.accept("CREATE DATABASE", "CREATE SCHEMA"):
		return p.database(CreateDatabase)
	case p.accept("CREATE OR REPLACE", "CREATE"):
		return p.create()
	case p.accept("ALTER"):
		return p.alter()
	case p.accept("DROP TABLE", "DROP TABLES"):
		return p.drop()
	case p.accept("DROP INDEX") && p.seek("ON"):
		return p.one(Alter)
	case p.accept("RENAME TABLE", "RENAME TABLES"):
		return p.rename()
	case p.accept("TRUNCATE TABLE", "TRUNCATE"):
		return p.one(Truncate)
	case p.at("SELECT", "DO", "CALL"):
		return Statement{Kind: Write}
	case p.at("LOAD DATA", "LOAD XML") && p.seek("INTO TABLE"):
		return p.write()
	case p.at(writes...), p.at("WITH", "ANALYZE") && p.has(writes...):
		p.seek(writes...)
		return p.write()
	}
	return Statement{}
}

var writes = []string{"INSERT", "REPLACE", "UPDATE", "DELETE"}

func (p parser) one(kind Kind) Statement {
	return Statement{Kind: kind, Tables: []Effect{{Name: p.table()}}}
}

func (p parser) database(kind Kind) Statement {
	p.accept("IF EXISTS", "IF NOT EXISTS")
	return Statement{Kind: kind, Database: p.fold(p.next().text)}
}

func (p parser) create() Statement {
	if p.at("INDEX", "UNIQUE", "FULLTEXT", "SPATIAL", "VECTOR") && p.seek("ON") {
		return p.one(Alter)
	}
	if !p.accept("TABLE") {
		return Statement{}
	}
	ifMissing := p.accept("IF NOT EXISTS")
	created := []Effect{{Name: p.table(), IfMissing: ifMissing}}
	if p.has("TABLE", "VALUES") || slices.ContainsFunc(p.tokens, func(t token) bool { return t.is("SELECT") }) {
		return Statement{Kind: Write, Tables: created}
	}
	return Statement{Kind: Create, Tables: created}
}

func (p parser) drop() Statement {
	s := Statement{Kind: Drop}
	p.accept("IF EXISTS")
	for _, element := range p.list() {
		s.Tables = append(s.Tables, Effect{Name: element.table(), Dropped: true})
	}
	return s
}

func (p parser) rename() Statement {
	s := Statement{Kind: Rename}
	p.accept("IF EXISTS")
	for _, element := range p.list() {
		from := element.table()
		element.seek("TO")
		s.Tables = append(s.Tables, Effect{Name: from, To: element.table()})
	}
	return s
}

func (p parser) write() Statement {
	for p.at("LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK FROM", "QUICK IGNORE", "IGNORE", "INTO", "FROM") {
		p.next()
	}
	s := Statement{Kind: Write}
	seen := map[cdc.Name]bool{}
	for !p.done() {
		if t := p.tokens[0]; !t.isName() || t.class == word && strings.Trim(t.text, "0123456789") == "" {
			p.next()
		} else if name := p.table(); !seen[name] {
			seen[name] = true
			s.Tables = append(s.Tables, Effect{Name: name})
		}
	}
	return s
}
