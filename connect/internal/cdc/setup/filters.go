package setup

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
)

// Compile compiles a pattern that, as in Debezium, matches whole names and ignores case.
func Compile(pattern string) (*regexp.Regexp, error) {
	if _, err := regexp.Compile(pattern); err != nil {
		return nil, fmt.Errorf("%w; the syntax is RE2, which has no lookaround and no back references", err)
	}
	return regexp.Compile("(?i)^(?:" + pattern + ")$")
}

// Elements splits a list at its commas, except those after a backslash.
func Elements(list string) []string {
	all := connect.Config{"": strings.ReplaceAll(list, `\,`, "\x00")}.List("")
	for i := range all {
		all[i] = strings.ReplaceAll(all[i], "\x00", ",")
	}
	return all
}

func checkPatterns(list string) (errs error) {
	for _, pattern := range Elements(list) {
		_, err := Compile(pattern)
		errs = errors.Join(errs, err)
	}
	return errs
}

// AnyOf returns the test whether a name matches a pattern of a list that checkPatterns accepts.
func AnyOf(list string) func(name string) bool {
	var patterns []*regexp.Regexp
	for _, text := range Elements(list) {
		pattern, _ := Compile(text)
		patterns = append(patterns, pattern)
	}
	return func(name string) bool {
		return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
	}
}

// Filter returns the test that the settings KIND.include.list and KIND.exclude.list describe.
func Filter(cfg connect.Config, kind string) (func(name string) bool, error) {
	include, exclude := cfg[kind+".include.list"], cfg[kind+".exclude.list"]
	switch {
	case len(Elements(include)) == 0:
		excluded := AnyOf(exclude)
		return func(name string) bool { return !excluded(name) }, nil
	case len(Elements(exclude)) > 0:
		return nil, &connect.SettingError{Name: kind + ".exclude.list", Err: fmt.Errorf("%s.include.list is set too; set only one of them", kind)}
	}
	return AnyOf(include), nil
}

// keyColumns is the setting message.key.columns.
type keyColumns []keyRule

type keyRule struct {
	text    string // of table
	table   *regexp.Regexp
	columns []string
}

func parseKeyColumns(value string) (rules keyColumns, _ error) {
	for entry := range strings.SplitSeq(value, ";") {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		table, columns, _ := strings.Cut(entry, ":")
		if table == "" || len(Elements(columns)) == 0 {
			return nil, fmt.Errorf("%q is not of the form SCHEMA.TABLE:COLUMN,COLUMN", entry)
		}
		pattern, err := Compile(strings.TrimSpace(table))
		if err = errors.Join(err, checkPatterns(columns)); err != nil {
			return nil, err
		}
		rules = append(rules, keyRule{text: strings.TrimSpace(table), table: pattern, columns: Elements(columns)})
	}
	return rules, nil
}

func (rules keyColumns) of(table string, columns []string) (key []string, _ error) {
	for _, rule := range rules {
		if !rule.table.MatchString(table) {
			continue
		}
		for _, text := range rule.columns {
			pattern, _ := Compile(text)
			if !slices.ContainsFunc(columns, pattern.MatchString) {
				return nil, fmt.Errorf("table %s has no column %q; correct message.key.columns", table, text)
			}
			for _, column := range columns {
				if pattern.MatchString(column) && !slices.Contains(key, column) {
					key = append(key, column)
				}
			}
		}
	}
	return key, nil
}
