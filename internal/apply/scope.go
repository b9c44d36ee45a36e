package apply

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A Scope selects the resources that are pruned or exported. The zero value selects none.
type Scope []selector

type selector struct {
	text    string // as the user gave it; "" if they gave none
	section string
	pattern *regexp.Regexp // nil for the whole section
}

// ParseScope reads selectors of the form SECTION or SECTION:PATTERN. In a pattern, * stands for any
// text, and every other character for itself.
func ParseScope(sections []Section, texts []string) (Scope, error) {
	var scope Scope
	for _, text := range texts {
		name, pattern, narrowed := strings.Cut(text, ":")
		s := selector{text: text, section: name}
		switch {
		case findSection(sections, name) == nil:
			return nil, fmt.Errorf("%q is no section; write SECTION or SECTION:PATTERN with one of %s", name, strings.Join(Names(sections), ", "))
		case narrowed && pattern == "": // as from an unset shell variable
			return nil, fmt.Errorf("%q has an empty pattern; leave the colon out to select all %s", text, name)
		case narrowed:
			var err error
			s.pattern, err = regexp.Compile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, ".*") + "$")
			if err != nil {
				return nil, err
			}
		}
		scope = append(scope, s)
	}
	return scope, nil
}

// Everything returns the scope of whole sections.
func Everything(sections ...Section) (scope Scope) {
	for _, s := range sections {
		scope = append(scope, selector{section: s.name()})
	}
	return scope
}

// Covers reports whether s can select anything of a section.
func (s Scope) Covers(section string) bool {
	return slices.ContainsFunc(s, func(one selector) bool { return one.section == section })
}

// names reports whether the user has asked for a section.
func (s Scope) names(section string) bool {
	return slices.ContainsFunc(s, func(one selector) bool { return one.section == section && one.text != "" })
}

// Has reports whether s selects a resource by any of its names.
func (s Scope) Has(section string, names ...string) bool {
	return slices.ContainsFunc(s, func(one selector) bool { return one.has(section, names) })
}

// Patterns returns the patterns for a section, with * for all of it.
func (s Scope) Patterns(section string) (patterns []string) {
	for _, one := range s {
		if _, pattern, _ := strings.Cut(one.text, ":"); one.section == section {
			patterns = append(patterns, cmp.Or(pattern, "*"))
		}
	}
	return patterns
}

func (s selector) has(section string, names []string) bool {
	return s.section == section && (s.pattern == nil || slices.ContainsFunc(names, s.pattern.MatchString))
}
