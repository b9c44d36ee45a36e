package setup

import (
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc/findings"
)

// Pattern returns a valid regular expression of a setting, for a review.
func (p Product) Pattern(setting, text string, of findings.Level) findings.Pattern {
	compiled, _ := Compile(text)
	forms := [...]string{findings.Schemas: strings.ToUpper(p.Container), findings.Tables: p.tableForm(), findings.Columns: p.tableForm() + ".COLUMN"}
	return findings.Pattern{Setting: setting, Text: text, Regexp: compiled, Of: of, Form: forms[of]}
}

// Patterns returns the regular expressions of a config that [Product.Events] has accepted.
func (p Product) Patterns(cfg connect.Config) (all []findings.Pattern) {
	list := func(setting string, of findings.Level, hides bool) {
		for _, text := range Elements(cfg[setting]) {
			pattern := p.Pattern(setting, text, of)
			pattern.Hides = hides
			all = append(all, pattern)
		}
	}
	list(p.Container+".include.list", findings.Schemas, false)
	list(p.Container+".exclude.list", findings.Schemas, false)
	list("table.include.list", findings.Tables, false)
	list("table.exclude.list", findings.Tables, false)
	list("column.include.list", findings.Columns, false)
	list("column.exclude.list", findings.Columns, true)
	list("column.as.text.list", findings.Columns, false)
	masks, _ := parseMasks(cfg)
	for _, rule := range masks {
		list(rule.setting, findings.Columns, !rule.mask.Truncate)
	}
	keys, _ := parseKeyColumns(cfg["message.key.columns"])
	for _, rule := range keys {
		all = append(all, p.Pattern("message.key.columns", rule.text, findings.Tables))
	}
	return all
}
