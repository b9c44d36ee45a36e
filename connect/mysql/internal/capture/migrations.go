package capture

import (
	"regexp"
	"slices"

	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
)

// workingName matches the tables of pt-online-schema-change and gh-ost. They have another table's rows, without its masks.
var workingName = regexp.MustCompile(`^(_.+_)(?:new|old|gho|ghc|ghk|del)$`)

const workingTable = "table %s is not captured, because it is named like a working table of an online migration; to capture it, put its name in table.include.list"

// Includes reports whether a table is captured.
func (c *Config) Includes(name cdc.Name) bool { return c.Matches(name) && !c.isWorking(name) }

// passesOver reports whether only its name keeps a table from being captured.
func (c *Config) passesOver(name cdc.Name) bool { return c.Matches(name) && c.isWorking(name) }

// isWorking is false of a table that the config asks for, by a pattern that would not match with another ending.
func (c *Config) isWorking(name cdc.Name) bool {
	match := workingName.FindStringSubmatch(name.Table)
	if match == nil || name.String() == c.Signals.Table {
		return false
	}
	other := cdc.Name{Schema: name.Schema, Table: match[1] + "xyz"}
	return !slices.ContainsFunc(c.Patterns, func(p findings.Pattern) bool {
		return p.Setting == "table.include.list" && p.Matches(name, nil) && !p.Matches(other, nil)
	})
}
