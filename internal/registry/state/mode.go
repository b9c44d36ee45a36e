package state

import (
	"cmp"
	"maps"
	"slices"
)

// A Mode says which changes a scope accepts.
type Mode string

// The modes.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride also takes precedence over the modes of the scopes within.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import accepts only schemas that bring their id, and does not check their compatibility.
	Import Mode = "IMPORT"
	// Forward is Import for GlobalScope.
	Forward Mode = "FORWARD"
)

// Imports reports whether new versions must bring their ids.
func (m Mode) Imports() bool { return m == Import || m == Forward }

// Mode returns the mode of a scope. Unless inherit is set, it is an error if a subject or a named
// context has none of its own.
func (s *State) Mode(scope string, inherit bool) (Mode, error) {
	if own, ok := s.modes[scope]; ok && !inherit {
		return own, nil
	} else if !inherit && scope != "" && scope != GlobalScope {
		return "", ModeNotFound.Errorf("Subject '%s' does not have subject-level mode configured", scope)
	}
	return s.effectiveMode(scope), nil
}

func (s *State) effectiveMode(scope string) (mode Mode) {
	for _, outer := range lineage(scope) {
		if m := s.modes[outer]; mode == "" || m == ReadOnlyOverride {
			mode = m
		}
	}
	return cmp.Or(mode, ReadWrite)
}

func (s *State) checkWritable(scope string) error {
	if mode := s.effectiveMode(scope); mode != ReadWrite && !mode.Imports() {
		return NotPermitted.Errorf("%s is in read-only mode (%s)", describe(scope), mode)
	}
	return nil
}

// SetMode sets the mode of a scope, or with "" clears it. Without force, only a scope that has no
// live versions can enter Import, and its soft-deleted versions are then deleted permanently.
func (s *State) SetMode(scope string, mode Mode, force bool) (records []Record, err error) {
	if err := checkScope(scope); err != nil {
		return nil, err
	}
	switch {
	case mode == "":
		return s.put(key{Type: keyMode, Subject: scope}, nil), nil
	case !slices.Contains([]Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import, Forward}, mode):
		return nil, InvalidMode.Errorf("Invalid mode %q; use READWRITE, READONLY, READONLY_OVERRIDE or IMPORT", mode)
	case mode == Forward && scope != GlobalScope:
		return nil, InvalidMode.Errorf("only %s can have the mode FORWARD", GlobalScope)
	case mode == Import && s.effectiveMode(scope) != Import && !force:
		versions := s.inScope(scope)
		if len(Live(versions, false)) > 0 {
			return nil, NotPermitted.Errorf("cannot import into %s, which has schemas; delete them, or add force=true", describe(scope))
		}
		if err := s.checkUnreferenced(versions, true); err != nil {
			return nil, err
		}
		records = s.erase(versions)
	}
	return append(records, s.put(key{Type: keyMode, Subject: scope}, modeValue{scope, mode})...), nil
}

// DeleteMode deletes the mode of a scope and returns it. If recursive is set, it also deletes the modes
// within the scope.
func (s *State) DeleteMode(scope string, recursive bool) (mode Mode, records []Record, err error) {
	if mode, err = s.Mode(scope, false); err != nil && !recursive {
		return "", nil, errSubjectNotFound(scope)
	}
	for _, inner := range slices.Sorted(maps.Keys(s.modes)) {
		if inner == scope || recursive && covers(scope, inner) {
			records = append(records, s.put(key{Type: keyMode, Subject: inner}, nil)...)
		}
	}
	return mode, records, nil
}
