package linkapi

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Filter selects the names that match one pattern of Include and none of Exclude. A pattern is a regular
// expression for the whole name. The zero Filter selects nothing.
type Filter struct {
	Include []string `json:"include,omitempty"`
	Exclude []string `json:"exclude,omitempty"`
}

// All returns the filter that selects every name.
func All() Filter { return Filter{Include: []string{".*"}} }

// Matcher is a compiled Filter. It is safe for concurrent use.
type Matcher struct {
	include, exclude []*regexp.Regexp
	underscored      []*regexp.Regexp // those of include whose patterns begin with '_'
}

// Compile returns an error for the first pattern that is not a regular expression.
func (f Filter) Compile() (*Matcher, error) {
	m := new(Matcher)
	for i, pattern := range slices.Concat(f.Include, f.Exclude) {
		if _, err := regexp.Compile(pattern); err != nil || pattern == "" {
			return nil, fmt.Errorf("%q is not a regular expression; write .* for any characters, as in orders.*", pattern)
		}
		whole, err := regexp.Compile(`^(?s:` + pattern + `)$`)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%q cannot be matched against whole names: %w", pattern, err)
		case i >= len(f.Include):
			m.exclude = append(m.exclude, whole)
			continue
		case strings.HasPrefix(pattern, "_"):
			m.underscored = append(m.underscored, whole)
		}
		m.include = append(m.include, whole)
	}
	return m, nil
}

// Match reports whether the filter selects a name.
func (m *Matcher) Match(name string) bool {
	return matchesAny(m.include, name) && !matchesAny(m.exclude, name)
}

// MatchTopic is Match with the rule of Spec.Topics for names that begin with '_'.
func (m *Matcher) MatchTopic(name string) bool {
	return m.Match(name) && (!strings.HasPrefix(name, "_") || matchesAny(m.underscored, name))
}

// Empty reports whether the filter includes nothing.
func (m *Matcher) Empty() bool { return len(m.include) == 0 }

func matchesAny(patterns []*regexp.Regexp, name string) bool {
	return slices.ContainsFunc(patterns, func(p *regexp.Regexp) bool { return p.MatchString(name) })
}
