package handler

import (
	"regexp"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// hiddenTopic stands for a topic's name in a text.
const hiddenTopic = "[hidden]"

var (
	// nameLike matches a run of the characters that a topic's name may have.
	nameLike = regexp.MustCompile(`[\w.-]+`)
	// partitionSuffix matches what follows the topic in the name of a partition.
	partitionSuffix = regexp.MustCompile(`-\d+$`)
)

// A topicMask takes the topics that a client may not describe out of the outcome of its command.
type topicMask struct {
	access *access
	// chosen is a name that the client has chosen itself, and that is never hidden.
	chosen string
	// known has the names that a text may mention: of topics that exist, or that restore points have.
	known map[string]bool
}

func newTopicMask(a *access, chosen string, images ...*metadata.Image) *topicMask {
	m := &topicMask{access: a, chosen: chosen, known: map[string]bool{}}
	for _, img := range slices.Compact(images) {
		for t := range img.Topics() {
			m.known[t.Name] = true
		}
		for t := range img.BackupTopics() {
			m.known[t.Name] = true
		}
	}
	return m
}

func (m *topicMask) apply(o *backupapi.Outcome) {
	if o.Status != nil {
		s := *o.Status
		s.Omitted = shown(m, s.Omitted, omittedName)
		s.Deleted = shown(m, s.Deleted, strings.Clone)
		s.Purging = shown(m, s.Purging, strings.Clone)
		s.Borrowing = shown(m, s.Borrowing, func(b backupapi.Borrowing) string { return b.Topic })
		s.Problem = m.text(s.Problem)
		o.Status = &s
	}
	if v := o.Verified; v != nil {
		v.Omitted = shown(m, v.Omitted, omittedName)
		v.Problems = m.texts(v.Problems)
		v.Notes = m.texts(v.Notes)
	}
	if r := o.Restored; r != nil {
		r.Notes = m.texts(r.Notes)
	}
	o.Message = m.text(o.Message)
}

func omittedName(o backupapi.Omitted) string { return o.Topic }

// shown returns a new list with the items whose topics are not hidden. All become known.
func shown[T any](m *topicMask, items []T, topic func(T) string) (kept []T) {
	for _, item := range items {
		name := topic(item)
		m.known[name] = true
		if !m.hides(name) {
			kept = append(kept, item)
		}
	}
	return kept
}

func (m *topicMask) hides(name string) bool {
	return m.known[name] && name != m.chosen && !m.access.allows(acl.Describe, acl.Topic, name)
}

// text replaces each word that is the name of a hidden topic, or of one of its partitions.
func (m *topicMask) text(s string) string {
	return nameLike.ReplaceAllStringFunc(s, func(word string) string {
		bare := strings.TrimSuffix(word, ".") // at the end of a sentence
		for _, name := range []string{word, bare, partitionSuffix.ReplaceAllString(bare, "")} {
			if m.hides(name) {
				return hiddenTopic + word[len(name):]
			}
		}
		return word
	})
}

func (m *topicMask) texts(all []string) (masked []string) {
	for _, s := range all {
		masked = append(masked, m.text(s))
	}
	return masked
}
