package transforms

import (
	"context"
	"slices"

	"github.com/moldau/moldau/connect"
)

type predicate func(*connect.Record) bool

func (p predicate) Test(_ context.Context, r *connect.Record) (bool, error) { return p(r), nil }

func predicatePlugins() []connect.Plugin {
	return []connect.Plugin{{
		Class:    kafka + "predicates.TopicNameMatches",
		Doc:      "Matches the records whose topic matches a regular expression.",
		Settings: connect.Settings{{Name: "pattern", Required: true, Doc: "A regular expression that must match the whole name." + regexLimits}},
		NewPredicate: func(cfg connect.Config) (connect.Predicate, error) {
			_, whole, err := compileJavaRegex(cfg["pattern"])
			if err != nil {
				return nil, &connect.SettingError{Name: "pattern", Err: err}
			}
			matches := byTopic(whole.MatchString)
			return predicate(func(r *connect.Record) bool { return matches(r.Topic) }), nil
		},
	}, {
		Class:    kafka + "predicates.HasHeaderKey",
		Doc:      "Matches the records that have a header of a given name.",
		Settings: connect.Settings{{Name: "name", Required: true, Doc: "The name of the header."}},
		NewPredicate: func(cfg connect.Config) (connect.Predicate, error) {
			name := cfg["name"]
			return predicate(func(r *connect.Record) bool {
				return slices.ContainsFunc(r.Headers, func(h connect.Header) bool { return h.Key == name })
			}), nil
		},
	}, {
		Class: kafka + "predicates.RecordIsTombstone",
		Doc:   "Matches the records whose value is null.",
		NewPredicate: func(connect.Config) (connect.Predicate, error) {
			return predicate(func(r *connect.Record) bool { return r.Value.Value == nil }), nil
		},
	}}
}
