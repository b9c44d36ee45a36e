package state

import (
	"cmp"
	"maps"
	"slices"
)

// Settings are the configs and the modes that scopes have of their own.
type Settings struct {
	Configs map[string]Config `json:"configs"`
	Modes   map[string]Mode   `json:"modes"`
}

// Settings returns those of all scopes, in new maps.
func (s *State) Settings() Settings {
	return Settings{Configs: maps.Clone(s.configs), Modes: maps.Clone(s.modes)}
}

// A Copy is a registry in memory, on which a client can try changes. Unlike a Machine it changes its
// State in place, so it is not safe for concurrent use.
type Copy struct{ *State }

// NewCopy returns a registry that has settings and no versions.
func NewCopy(settings Settings) Copy {
	s := NewMachine().current
	maps.Copy(s.configs, settings.Configs)
	maps.Copy(s.modes, settings.Modes)
	return Copy{s}
}

// Load adds a version, which must encode to JSON as the API lists it. It checks nothing.
func (c Copy) Load(subject string, number int, listed any) error {
	return c.applySchema(key{Subject: subject, Version: number}, encode(listed), 0)
}

// Apply applies the records that a method of the State has returned.
func (c Copy) Apply(records []Record) error {
	m := Machine{current: c.State}
	for _, r := range records {
		if err := m.Apply(r, 0); err != nil {
			return err
		}
	}
	return nil
}

// Own returns the config and the mode that a scope has of its own.
func (s *State) Own(scope string) (Config, Mode) { return s.configs[scope], s.modes[scope] }

// Find returns the last of a subject's versions that has a content, or nil. Metadata and rules that
// the content leaves out are not compared, because the version may have inherited them.
func (s *State) Find(subject string, content Content, versions []*Version) *Version {
	given, err := s.candidate(subject, Request{Content: content})
	if err != nil {
		return nil
	}
	for _, v := range slices.Backward(versions) {
		c := *given
		c.Metadata = cmp.Or(c.Metadata, v.Metadata)
		c.RuleSet = cmp.Or(c.RuleSet, v.RuleSet)
		if one := []*Version{v}; s.find(&c, one) != nil || s.find(s.inherit(&c), one) != nil {
			return v
		}
	}
	return nil
}
