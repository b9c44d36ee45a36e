package transforms

import (
	"errors"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func routerPlugins() []connect.Plugin {
	return []connect.Plugin{{
		Class: kafka + "RegexRouter",
		Doc:   "Renames the topic if it matches a regular expression.",
		Settings: connect.Settings{
			{Name: "regex", Required: true, Doc: "A regular expression that must match the whole name." + regexLimits},
			{Name: "replacement", Required: true, Doc: "The new name, in which $1 or ${name} stands for a group of the match."},
		},
		NewTransform: newRegexRouter,
	}, {
		Class: kafka + "TimestampRouter",
		Doc:   "Renames the topic after the record's timestamp.",
		Settings: connect.Settings{
			{Name: "topic.format", Default: "${topic}-${timestamp}", Doc: "The new name, in which ${topic} and ${timestamp} are replaced."},
			{Name: "timestamp.format", Default: "yyyyMMdd", Doc: "How the timestamp is written in UTC, as a pattern of Java's SimpleDateFormat."},
		},
		NewTransform: newTimestampRouter,
	}}
}

// byTopic returns derive with a cache.
func byTopic[V any](derive func(topic string) V) func(string) V {
	var cache values.Cache[string, V]
	return func(topic string) V {
		v, ok := cache.Get(topic)
		if !ok {
			topic = strings.Clone(topic) // it may be a slice of a large record
			v = derive(topic)
			cache.Put(topic, v, len(topic))
		}
		return v
	}
}

// A Renamer returns the new name of a topic that matches a regular expression, or else the topic and
// false. It is not safe for concurrent use.
type Renamer func(topic string) (name string, matches bool)

// NewRenamer reads the settings prefix+"regex" and prefix+"replacement", which have Java's syntax.
func NewRenamer(cfg connect.Config, prefix string) (Renamer, error) {
	first, whole, err := compileJavaRegex(cfg[prefix+"regex"])
	if err != nil {
		return nil, &connect.SettingError{Name: prefix + "regex", Err: err}
	}
	template, err := translateReplacement(cfg[prefix+"replacement"], first)
	if err != nil {
		return nil, &connect.SettingError{Name: prefix + "replacement", Err: err}
	}
	renamed := byTopic(func(topic string) *string {
		if !whole.MatchString(topic) {
			return nil
		}
		// Kafka replaces the first match, which can be shorter than the name: (.*?) matches nothing.
		match := first.FindStringSubmatchIndex(topic)
		return new(string(first.ExpandString(nil, template, topic, match)) + topic[match[1]:])
	})
	return func(topic string) (string, bool) {
		if name := renamed(topic); name != nil {
			return *name, true
		}
		return topic, false
	}, nil
}

func newRegexRouter(cfg connect.Config) (connect.Transform, error) {
	rename, err := NewRenamer(cfg, "")
	if err != nil {
		return nil, err
	}
	return change(func(r *connect.Record) error {
		r.Topic, _ = rename(r.Topic)
		return nil
	}), nil
}

func newTimestampRouter(cfg connect.Config) (connect.Transform, error) {
	pattern, err := parseDatePattern(cfg["timestamp.format"])
	if err != nil {
		return nil, &connect.SettingError{Name: "timestamp.format", Err: err}
	}
	parts := byTopic(func(topic string) []string {
		return strings.Split(strings.ReplaceAll(cfg["topic.format"], "${topic}", topic), "${timestamp}")
	})
	return change(func(r *connect.Record) error {
		if r.Timestamp.IsZero() {
			return errors.New("the record has no timestamp to route it by")
		}
		r.Topic = strings.Join(parts(r.Topic), pattern.format(r.Timestamp))
		return nil
	}), nil
}
