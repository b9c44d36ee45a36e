package state

import (
	"bytes"
	"cmp"
	"hash"
	"slices"
)

// A RuleSet holds rules for clients to execute. The registry only stores them.
type RuleSet struct {
	Migration []Rule `json:"migrationRules,omitempty"`
	Domain    []Rule `json:"domainRules,omitempty"`
	Encoding  []Rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"`
}

// A Rule is one entry of a RuleSet.
type Rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind,omitempty"`
	Mode      string            `json:"mode,omitempty"`
	Type      string            `json:"type,omitempty"`
	Tags      []string          `json:"tags,omitempty"`
	Params    map[string]string `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled"`
}

func (s *RuleSet) all() []Rule {
	if s == nil {
		return nil
	}
	return slices.Concat(s.Migration, s.Domain, s.Encoding)
}

// HasType reports whether a rule has this type, such as CEL.
func (s *RuleSet) HasType(ruleType string) bool {
	return slices.ContainsFunc(s.all(), func(r Rule) bool { return r.Type == ruleType })
}

// merge returns a copy of s followed by the rules of over, which replace those of the same name.
func (s *RuleSet) merge(over *RuleSet) *RuleSet {
	if s == nil && over == nil {
		return nil
	}
	a, b := valueOf(s), valueOf(over)
	return &RuleSet{
		Migration: mergeRules(a.Migration, b.Migration),
		Domain:    mergeRules(a.Domain, b.Domain),
		Encoding:  mergeRules(a.Encoding, b.Encoding),
		EnableAt:  cmp.Or(b.EnableAt, a.EnableAt),
	}
}

func mergeRules(rules, over []Rule) []Rule {
	replaced := map[string]bool{}
	for _, r := range over {
		replaced[r.Name] = true
	}
	rules = append(withoutRules(rules, replaced), over...)
	for i := range rules {
		r := &rules[i]
		r.Kind, r.Mode, r.Tags = cmp.Or(r.Kind, "TRANSFORM"), cmp.Or(r.Mode, "WRITEREAD"), sortedSet(r.Tags)
	}
	return rules
}

func withoutRules(rules []Rule, names map[string]bool) []Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(r Rule) bool { return names[r.Name] })
}

// equal treats nil as empty.
func (s *RuleSet) equal(o *RuleSet) bool {
	return s == o || bytes.Equal(encode(valueOf(s)), encode(valueOf(o)))
}

func (s *RuleSet) validate() error {
	if s = s.merge(nil); s == nil {
		return nil
	}
	if !slices.Contains([]string{"", "ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"}, s.EnableAt) {
		return InvalidRuleSet.Errorf("enableAt is %q; use ALL, CLIENT, GATEWAY, SERVER or NONE", s.EnableAt)
	}
	seen := map[string]bool{}
	for i, r := range s.all() {
		modes := []string{"WRITE", "READ", "WRITEREAD"}
		if i < len(s.Migration) {
			modes = []string{"UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		switch {
		case r.Name == "" || r.Type == "":
			return InvalidRuleSet.Errorf("rule %d needs a name and a type", i+1)
		case seen[r.Name]:
			return InvalidRuleSet.Errorf("two rules have the name %q", r.Name)
		case r.Kind != "TRANSFORM" && r.Kind != "CONDITION":
			return InvalidRuleSet.Errorf("rule %q has the kind %q; use TRANSFORM or CONDITION", r.Name, r.Kind)
		case !slices.Contains(modes, r.Mode):
			return InvalidRuleSet.Errorf("rule %q has the mode %q; use one of %v", r.Name, r.Mode, modes)
		}
		seen[r.Name] = true
	}
	return nil
}

func (s *RuleSet) hash(h hash.Hash) {
	hashStrings(h, present)
	for _, r := range s.all() {
		hashStrings(h, r.Name, r.Doc, r.Kind, r.Mode, r.Type)
		hashStrings(h, r.Tags...)
		hashPairs(h, r.Params)
		hashStrings(h, r.Expr, r.OnSuccess, r.OnFailure)
		if r.Disabled {
			hashStrings(h, present)
		}
	}
	hashStrings(h, s.EnableAt)
}
