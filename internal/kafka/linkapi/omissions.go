package linkapi

import (
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
)

// Omissions says what a link does not copy although its definition asks for it.
func (s *Status) Omissions() (warnings []string) {
	if s.Problem != "" {
		return []string{"the link cannot read the source's topics: " + s.Problem}
	}
	var seen, skipped []string
	for _, t := range s.Topics {
		seen = append(seen, t.SourceName)
	}
	for _, t := range s.Skipped {
		seen = append(seen, t.SourceName)
		if !t.Loop {
			skipped = append(skipped, t.SourceName)
		}
	}
	for _, pattern := range s.Spec.Topics.Include {
		one, err := Filter{Include: []string{pattern}}.Compile()
		if err == nil && s.State == LinkActive && !slices.ContainsFunc(seen, one.Match) {
			warnings = append(warnings, fmt.Sprintf("the pattern %s selects NO topic of the source so far", pattern))
		}
	}
	if len(skipped) > 0 {
		warnings = append(warnings, fmt.Sprintf("the link does NOT copy %s that it selects: %s; moldau link status %s says why",
			prose.Count(len(skipped), "topic"), prose.FirstNames(skipped), s.Name))
	}
	return warnings
}
