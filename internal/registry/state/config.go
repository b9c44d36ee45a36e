package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

// A Config holds the settings of a scope. A zero field is inherited.
type Config struct {
	Alias     string `json:"alias,omitempty"`
	Normalize *bool  `json:"normalize,omitempty"`
	Level     string `json:"compatibilityLevel,omitempty"`
	Policy    string `json:"compatibilityPolicy,omitempty"`
	// Group names a metadata property. Only versions that agree in it must be compatible.
	Group            string    `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  *Metadata `json:"defaultMetadata,omitempty"`
	OverrideMetadata *Metadata `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   *RuleSet  `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  *RuleSet  `json:"overrideRuleSet,omitempty"`

	ValidateFields     *bool `json:"validateFields,omitempty"`
	ValidateNewSchemas *bool `json:"validateNewSchemas,omitempty"`

	// ValidateRules is only kept, because the form of rules is always checked.
	ValidateRules *bool `json:"validateRules,omitempty"`
	// AliasForDeks is kept if the topic has it, and cannot be set.
	AliasForDeks string `json:"aliasForDeks,omitempty"`
}

const defaultLevel = "BACKWARD"

var levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}

// Config returns the config of a scope. If inherit is set, that includes what it inherits, and else
// it is an error if a subject or a named context has none.
func (s *State) Config(scope string, inherit bool) (Config, error) {
	c, own := s.configs[scope]
	effective := s.effectiveConfig(scope)
	switch {
	case inherit:
		return effective, nil
	case !own && scope != "" && scope != GlobalScope:
		return c, ConfigNotFound.Errorf("Subject '%s' does not have subject-level compatibility configured", scope)
	}
	c.Level = effective.Level
	return c, nil
}

func (s *State) effectiveConfig(scope string) Config {
	c := s.configs[scope]
	for _, outer := range lineage(scope)[1:] {
		o := s.configs[outer]
		c.Level, c.Group, c.Policy = cmp.Or(c.Level, o.Level), cmp.Or(c.Group, o.Group), cmp.Or(c.Policy, o.Policy)
		c.Normalize, c.ValidateFields = cmp.Or(c.Normalize, o.Normalize), cmp.Or(c.ValidateFields, o.ValidateFields)
		c.ValidateNewSchemas, c.ValidateRules = cmp.Or(c.ValidateNewSchemas, o.ValidateNewSchemas), cmp.Or(c.ValidateRules, o.ValidateRules)
		c.DefaultMetadata, c.OverrideMetadata = cmp.Or(c.DefaultMetadata, o.DefaultMetadata), cmp.Or(c.OverrideMetadata, o.OverrideMetadata)
		c.DefaultRuleSet, c.OverrideRuleSet = cmp.Or(c.DefaultRuleSet, o.DefaultRuleSet), cmp.Or(c.OverrideRuleSet, o.OverrideRuleSet)
	}
	c.Level = cmp.Or(c.Level, defaultLevel)
	return c
}

// Resolve returns the subject that subject is an alias of, or subject. Aliases do not chain.
func (s *State) Resolve(subject string) string {
	if alias := s.configs[subject].Alias; alias != "" && IsSubject(subject) {
		return schema.Qualify(contextOf(subject), alias)
	}
	return subject
}

// Aliases returns the aliases with a prefix, by the subject that they stand for.
func (s *State) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for _, scope := range slices.Sorted(maps.Keys(s.configs)) {
		if target := s.Resolve(scope); target != scope && HasPrefix(scope, prefix) {
			aliases[target] = append(aliases[target], scope)
		}
	}
	return aliases
}

// SetConfig changes the fields of a scope's config that changes has. A null clears a field.
func (s *State) SetConfig(scope string, changes map[string]json.RawMessage) (c Config, records []Record, err error) {
	if err := cmp.Or(checkScope(scope), s.checkWritable(scope)); err != nil {
		return c, nil, err
	}
	if err := checkConfigNames(changes); err != nil {
		return c, nil, err
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(encode(s.configs[scope]), &fields)
	maps.Copy(fields, changes)
	if err := json.Unmarshal(encode(fields), &c); err != nil {
		return c, nil, DecodeError(err)
	}
	if c.Level = strings.ToUpper(c.Level); c.Level != "" && !slices.Contains(levels, c.Level) {
		return c, nil, InvalidLevel.Errorf("Invalid compatibility level %q; use one of %s", c.Level, strings.Join(levels, ", "))
	}
	if c.Policy = strings.ToUpper(c.Policy); !slices.Contains([]string{"", "STRICT", "LENIENT", "LOGICAL"}, c.Policy) {
		return c, nil, InvalidLevel.Errorf("Invalid compatibility policy %q; use STRICT or LENIENT", c.Policy)
	}
	stored := s.configs[scope].unsupported()
	for _, setting := range c.unsupported() {
		if !slices.Contains(stored, setting) {
			return c, nil, Unprocessable.Errorf("this registry does not support %s; remove it from the request", setting)
		}
	}
	c.DefaultRuleSet, c.OverrideRuleSet = c.DefaultRuleSet.merge(nil), c.OverrideRuleSet.merge(nil)
	if err := cmp.Or(checkScope(schema.Qualify(contextOf(scope), c.Alias)), c.DefaultRuleSet.validate(), c.OverrideRuleSet.validate()); err != nil {
		return c, nil, err
	}
	return c, s.put(key{Type: keyConfig, Subject: scope}, configValue{scope, c}), nil
}

func checkConfigNames(changes map[string]json.RawMessage) error {
	for _, name := range slices.Sorted(maps.Keys(changes)) {
		d := json.NewDecoder(bytes.NewReader(encode(map[string]any{name: nil})))
		d.DisallowUnknownFields()
		if d.Decode(new(Config)) != nil && string(changes[name]) != "null" {
			return Unprocessable.Errorf("a config has no field %.100q; check its spelling", name)
		}
	}
	return nil
}

// unsupported returns the settings of c that have no effect here.
func (c Config) unsupported() (settings []string) {
	if c.AliasForDeks != "" {
		settings = append(settings, "aliasForDeks")
	}
	if c.Policy == "LOGICAL" {
		settings = append(settings, "the compatibilityPolicy LOGICAL")
	}
	return settings
}

// IgnoredSettings describes the stored settings that have no effect here.
func (s *State) IgnoredSettings() (settings []string) {
	for _, scope := range slices.Sorted(maps.Keys(s.configs)) {
		for _, setting := range s.configs[scope].unsupported() {
			settings = append(settings, setting+" of "+describe(scope))
		}
	}
	return settings
}

// DeleteConfig deletes the config of a scope, and returns it.
func (s *State) DeleteConfig(scope string) (Config, []Record, error) {
	c, err := s.Config(scope, false)
	if err != nil {
		return c, nil, errSubjectNotFound(scope)
	}
	if err := s.checkWritable(scope); err != nil {
		return c, nil, err
	}
	return c, s.put(key{Type: keyConfig, Subject: scope}, nil), nil
}
