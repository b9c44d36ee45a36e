package mask

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Rules are the content of a rules file.
type Rules struct {
	All []*Rule
	// userClaim and groupsClaim name claims of an access token, and are "" unless the file has them.
	userClaim, groupsClaim string
}

// A Rule says what is masked in which topics, and for whom.
type Rule struct {
	Where    string // FILE:LINE
	Topics   []Pattern
	Targets  []Target
	For      []Entry // principals; none means everyone
	Except   []Entry
	clusters []Entry // none means all
}

// An Entry is an element of a list in the file.
type Entry struct {
	Text  string
	Where string // FILE:LINE
}

// A Pattern selects topics.
type Pattern struct {
	Entry
	glob glob
}

// Matches reports whether the pattern selects a topic.
func (p Pattern) Matches(topic string) bool { return p.glob.matches(topic) }

// A Target is one thing that a rule masks. Its text reads as "field email", "header token" or "the key".
type Target struct {
	Entry
	Mask Mask
}

// Covers reports whether the rule is for a topic.
func (r *Rule) Covers(topic string) bool {
	return slices.ContainsFunc(r.Topics, func(p Pattern) bool { return p.Matches(topic) })
}

// In returns the rules for one of a console's clusters. It fails if a rule names a cluster that is not
// among all, since the one that was meant would go unmasked.
func (r *Rules) In(cluster string, all []string) (*Rules, error) {
	own := &Rules{userClaim: r.userClaim, groupsClaim: r.groupsClaim}
	for _, rule := range r.All {
		applies := len(rule.clusters) == 0
		for _, named := range rule.clusters {
			if !slices.Contains(all, named.Text) {
				return nil, fmt.Errorf("%s: this console has no cluster %q; use a name of moldau console --clusters, or remove clusters from the rule", named.Where, named.Text)
			}
			applies = applies || named.Text == cluster
		}
		if applies {
			own.All = append(own.All, rule)
		}
	}
	return own, nil
}

// A Policy is the rules that apply to one visitor. It is empty for a visitor who sees everything.
type Policy []*Rule

// For returns the policy of a viewer.
func (r *Rules) For(v Viewer) (p Policy) {
	for _, rule := range r.All {
		if rule.AppliesTo(v) {
			p = append(p, rule)
		}
	}
	return p
}

// originHeaders name the topics that a dead letter is from: of a queue, Connect, Streams and Spring.
var originHeaders = []string{
	"__dlq.errors.topic", "__dlq.errors.earlier.topics", "__connect.errors.topic", "__streams.errors.topic",
	"kafka_dlt-original-topic", "kafka_original-topic",
}

// Of returns the rules for a record: those of its topic and, for a dead letter, of the topics that it
// came from. A forged header can only add rules.
func (p Policy) Of(topic string, headers []kgo.RecordHeader) (own Policy) {
	for _, rule := range p {
		if rule.Covers(topic) || slices.ContainsFunc(headers, rule.coversOrigin) {
			own = append(own, rule)
		}
	}
	return own
}

func (r *Rule) coversOrigin(h kgo.RecordHeader) bool {
	if !slices.Contains(originHeaders, h.Key) {
		return false
	}
	for topic := range strings.SplitSeq(string(h.Value), ",") {
		if r.Covers(topic) {
			return true
		}
	}
	return false
}

// Mask returns all that the rules select.
func (p Policy) Mask() (m Mask) {
	for _, rule := range p {
		for _, t := range rule.Targets {
			m.add(t.Mask)
		}
	}
	return m
}

// Targets returns the text of each target once.
func (p Policy) Targets() (texts []string) {
	for _, rule := range p {
		for _, t := range rule.Targets {
			if !slices.Contains(texts, t.Text) {
				texts = append(texts, t.Text)
			}
		}
	}
	return texts
}

// Occurs reports whether a record, whose key and value are decoded, has the target.
func (t Target) Occurs(r *kgo.Record) bool {
	finds := func(p Part, data []byte) bool {
		_, outcome := p.Apply(data)
		return outcome == Fields || outcome == Hidden
	}
	inHeader := func(h kgo.RecordHeader) bool {
		return !quotesRecord(fold(h.Key)) && finds(t.Mask.Header(h.Key), h.Value)
	}
	return finds(t.Mask.Key(), r.Key) || finds(t.Mask.Value(), r.Value) || slices.ContainsFunc(r.Headers, inHeader)
}
