package sqlsink

import (
	"bytes"
	"strings"
	"unicode"
)

// A statement is SQL in which every value is a parameter.
type statement struct {
	db      database
	text    strings.Builder
	args    []cell
	columns []*column // of each argument
}

func (s *statement) write(changes []change) {
	switch first := &changes[0]; first.op {
	case opInsert, opUpsert:
		before, after := s.db.insertStatement(first)
		s.text.WriteString(before)
		s.each(changes, ", ", s.values)
		s.text.WriteString(after)
	case opUpdate, opPatch:
		s.update(first)
	case opDelete:
		s.text.WriteString("DELETE FROM " + first.from())
		s.where(changes)
	case opTruncate:
		s.text.WriteString("DELETE FROM " + first.from()) // MySQL would commit before a TRUNCATE
	}
}

func (s *statement) values(c *change) {
	separator := ""
	for i, column := range c.columns {
		if !column.generated {
			s.text.WriteString(separator)
			s.text.WriteString(s.bind(column, c.cells[i], nil))
			separator = ", "
		}
	}
}

// update writes an UPDATE. An identity column cannot be set, so a patch requires it to be equal.
func (s *statement) update(c *change) {
	var assignments, conditions []string
	for i, column := range c.columns {
		switch {
		case i < c.keys:
		case column.identity && c.op == opPatch:
			conditions = append(conditions, " AND "+s.equals(column, c.cells[i]))
		default:
			assignments = append(assignments, column.quoted+" = "+s.bind(column, c.cells[i], nil))
		}
	}
	switch {
	case len(assignments) > 0:
		s.text.WriteString("UPDATE " + c.from() + " SET " + strings.Join(assignments, ", "))
	case c.table.dialect == postgresDialect: // it counts the rows of a SELECT too
		s.text.WriteString("SELECT FROM " + c.from())
	default:
		s.text.WriteString("UPDATE " + c.from() + " SET " + c.columns[0].quoted + " = " + c.columns[0].quoted)
	}
	s.where([]change{*c})
	s.text.WriteString(strings.Join(conditions, "")) // only PostgreSQL has any, and it numbers its parameters
}

func (s *statement) where(changes []change) {
	s.text.WriteString(" WHERE ")
	s.each(changes, " OR ", func(c *change) {
		for i, column := range c.columns[:c.keys] {
			if i > 0 {
				s.text.WriteString(" AND ")
			}
			s.text.WriteString(s.equals(column, c.cells[i]))
		}
	})
}

// each writes a term in parentheses for each change.
func (s *statement) each(changes []change, separator string, term func(*change)) {
	for i := range changes {
		if i > 0 {
			s.text.WriteString(separator)
		}
		s.text.WriteByte('(')
		term(&changes[i])
		s.text.WriteByte(')')
	}
}

// equals returns the condition that a column has exactly a value. Its first part can use the index.
func (s *statement) equals(c *column, value cell) string {
	if c.trimmed { // MySQL stores no padding, and its newer collations would compare it
		value = value[:len(bytes.TrimRight(value, " "))]
	}
	condition := c.quoted + " = " + s.bind(c, value, c)
	if !c.inexact || c.kind != kindText {
		return condition
	}
	return condition + " AND " + s.db.exactText(c.quoted) + " = " + s.db.exactText(s.bind(c, value, nil))
}

// blamed returns the column whose value has caused a rejection, or nil if the error does not tell.
func (s *statement) blamed(r *rejection) *column {
	if r.parameter > 0 && r.parameter <= len(s.columns) {
		return s.columns[r.parameter-1]
	}
	message := r.Error()
	for i, c := range s.columns {
		value := string(s.args[i])
		switch {
		// MySQL names only the collation that lacks a character.
		case c.collation != "" && strings.Contains(message, "into "+c.collation) && strings.ContainsFunc(value, func(r rune) bool { return r > unicode.MaxASCII }):
			return c
		// PostgreSQL 13 only quotes the value, or the escape in it.
		case r.badValue && (strings.Contains(message, `: "`+value+`" (`) || strings.Contains(message, `value "`+value+`"`)):
			return c
		case r.badValue && strings.Contains(message, `\u0000`) && strings.Contains(value, `\u0000`):
			return c
		}
	}
	return nil
}

// bind adds an argument, and returns its marker.
func (s *statement) bind(c *column, value cell, compared *column) string {
	s.args = append(s.args, value)
	s.columns = append(s.columns, c)
	return s.db.parameter(len(s.args), compared)
}
