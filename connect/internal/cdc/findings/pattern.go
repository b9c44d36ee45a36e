package findings

import (
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect/internal/cdc"
)

// A Pattern is a regular expression of a setting, which is meant to match some name.
type Pattern struct {
	Setting, Text string
	Regexp        *regexp.Regexp
	Of            Level
	// Form shows users what the names look like, such as SCHEMA.TABLE.
	Form string
	// Hides reports that the pattern keeps data out of the topics, so that a mistake in it discloses them.
	Hides bool
}

// A Level is the kind of names that a pattern is for.
type Level int

// The levels.
const (
	Schemas Level = iota
	Tables
	Columns
)

// Matches reports whether the pattern matches a table, its schema or one of its columns.
func (p Pattern) Matches(table cdc.Name, columns []string) bool {
	switch p.Of {
	case Schemas:
		return p.Regexp.MatchString(table.Schema)
	case Tables:
		return p.Regexp.MatchString(table.String())
	}
	return slices.ContainsFunc(columns, func(name string) bool { return p.Regexp.MatchString(table.String() + "." + name) })
}

// Unmatched adds the finding for a pattern that matches nothing. One of the form (NAME)? need not match.
func (f *Findings) Unmatched(p Pattern) {
	switch {
	case strings.HasPrefix(p.Text, "(") && strings.HasSuffix(p.Text, ")?") && p.Regexp.MatchString(""):
	case p.Hides:
		f.Reject(p.Setting, "%q matches no column, so it hides nothing; write it as %s, or remove it. "+
			"If a column had that name or will have it, write (%s)?", p.Text, p.Form, p.Text)
	default:
		f.Warn(p.Setting, "%q matches nothing in the database; it must match a whole name of the form %s", p.Text, p.Form)
	}
}
