package statement

import (
	"cmp"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Reference is a foreign key.
type Reference struct {
	Child, Parent cdc.Name
	// Columns are the parent's. They are nil if the statement leaves them to the server.
	Columns []string
	// OnDelete and OnUpdate say that such a change of the parent changes the child.
	OnDelete, OnUpdate bool
}

// References returns the foreign keys that a CREATE TABLE or ALTER TABLE declares.
func References(sql string, c Context) (all []Reference) {
	p := newParser(sql, c)
	s := p.statement()
	if s.Kind != Create && s.Kind != Alter {
		return nil
	}
	child := cmp.Or(s.Tables[0].To, s.Tables[0].Name)
	p.Database = child.Schema
	for !p.done() {
		switch t := p.next(); {
		case t.is("."): // a keyword is a name here
			p.next()
		case t.is("REFERENCES"):
			all = append(all, p.reference(child))
		}
	}
	return all
}

func (p *parser) reference(child cdc.Name) Reference {
	r := Reference{Child: child, Parent: p.table()}
	if p.at("(") {
		r.Columns = p.group().texts()
	}
	p.accept("MATCH FULL", "MATCH PARTIAL", "MATCH SIMPLE")
	for p.accept("ON") {
		changes := &r.OnUpdate
		if p.next().is("DELETE") {
			changes = &r.OnDelete
		}
		*changes = p.accept("CASCADE", "SET NULL", "SET DEFAULT")
		p.accept("RESTRICT", "NO ACTION")
	}
	return r
}
