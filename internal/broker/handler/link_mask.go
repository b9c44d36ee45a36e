package handler

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/schema"
)

// checkLinkPatterns rejects a pattern that matches only hidden topics as it does one that matches none, so
// that patterns cannot be used to find their names.
func (a *access) checkLinkPatterns(img *metadata.Image, cmd *linkapi.Command) error {
	topics := slices.Collect(img.LinkedTopics(cmd.Name))
	for _, pattern := range cmd.Topics {
		one, err := linkapi.Filter{Include: []string{pattern}}.Compile()
		if err != nil {
			return fmt.Errorf("%w: %w", err, kerr.InvalidRequest)
		}
		if !slices.ContainsFunc(topics, func(t *metadata.Topic) bool { return one.Match(t.Name) && a.allows(acl.Describe, acl.Topic, t.Name) }) {
			return fmt.Errorf("%q matches no topic of the link that the client may describe: %w", pattern, kerr.InvalidRequest)
		}
	}
	return nil
}

// maskLinks takes the topics and groups that the client may not describe out of the outcome of its command for
// a status. The outcome may share its lists with the link, so they are replaced and not edited.
func (a *access) maskLinks(img *metadata.Image, o *linkapi.Outcome) {
	m := newTopicMask(a, "", img)
	for i := range o.Links { // first, so that the mask knows every name
		s := &o.Links[i]
		s.Topics = append([]linkapi.TopicStatus{}, shown(m, s.Topics, func(t linkapi.TopicStatus) string { return t.Name })...)
		s.Skipped = shown(m, s.Skipped, func(t linkapi.SkippedTopic) string { return t.Name })
	}
	for i := range o.Links {
		m.maskLink(&o.Links[i])
	}
	o.Notes = m.texts(o.Notes)
	o.Message = m.text(o.Message)
}

func (m *topicMask) maskLink(s *linkapi.Status) {
	s.Problem = m.text(s.Problem)
	s.Lag = linkapi.Lag{}
	for i := range s.Topics {
		s.Topics[i].Problem = m.text(s.Topics[i].Problem)
		s.Lag.Add(s.Topics[i].Lag)
	}
	for i := range s.Skipped {
		s.Skipped[i].Cause = m.text(s.Skipped[i].Cause)
	}
	showsTopic := func(source string) bool { return m.access.allows(acl.Describe, acl.Topic, s.Spec.TargetName(source)) }
	showsGroup := func(group string) bool { return m.access.allows(acl.Describe, acl.Group, group) }
	showsSubject := func(subject string) bool { // by default a subject is named after its topic
		return showsTopic(strings.TrimSuffix(strings.TrimSuffix(subject, "-value"), "-key"))
	}
	s.Groups = m.following(s.Groups, showsGroup)
	s.Schemas = m.following(s.Schemas, showsSubject)
	s.ACLs = m.following(s.ACLs, func(string) bool { return true }) // the right to describe the cluster covers ACLs
	s.Spec.Topics = maskFilter(s.Spec.Topics, showsTopic)
	s.Spec.Groups = maskFilter(s.Spec.Groups, showsGroup)
	s.Spec.Subjects = maskFilter(s.Spec.Subjects, showsSubject)
	if s.Stored != nil { // which is made for each command
		s.Stored.Subjects = slices.DeleteFunc(s.Stored.Subjects, func(subject string) bool {
			return !m.access.allows(acl.Describe, acl.Topic, schema.GuardingTopic(subject))
		})
	}
}

func (m *topicMask) following(f *linkapi.Following, shows func(name string) bool) *linkapi.Following {
	if f == nil {
		return nil
	}
	masked := &linkapi.Following{Count: f.Count, Time: f.Time, Problem: m.text(f.Problem)}
	for _, held := range f.Held {
		if shows(held.Name) {
			held.Cause = m.text(held.Cause)
			masked.Held = append(masked.Held, held)
		}
	}
	return masked
}

// maskFilter treats each pattern as a name, because most patterns are one, or begin like one.
func maskFilter(f linkapi.Filter, shows func(name string) bool) linkapi.Filter {
	mask := func(patterns []string) (masked []string) {
		for _, pattern := range patterns {
			if pattern != ".*" && !shows(pattern) {
				pattern = linkapi.Hidden
			}
			masked = append(masked, pattern)
		}
		return masked
	}
	return linkapi.Filter{Include: mask(f.Include), Exclude: mask(f.Exclude)}
}
