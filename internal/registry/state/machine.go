package state

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/moldau/moldau/internal/schema"
)

// A Machine turns the records of the topic into States. It is safe for concurrent use.
//
// The first record after a call of State copies the maps, so a request can parse schemas and ask the
// brokers for rights without holding a lock. The slices in the maps are shared between States: they
// are only appended to or replaced.
type Machine struct {
	mu      sync.Mutex
	current *State
	shared  bool // whether State has returned current
}

// NewMachine returns the machine of an empty topic.
func NewMachine() *Machine {
	return &Machine{current: &State{
		subjects: map[string][]*Version{}, ids: map[idKey][]*Version{}, guids: map[GUID][]*Version{},
		configs: map[string]Config{}, modes: map[string]Mode{}, contexts: map[string]bool{},
		maxIDs: map[string]int{}, markedIDs: map[string]int{}, spellings: map[key][]string{}, parser: new(parser),
	}}
}

// State returns the state after the records so far.
func (m *Machine) State() *State {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shared = true
	return m.current
}

// Apply applies the next record, whose timestamp is in Unix milliseconds. It ignores unknown types of
// key and unknown fields. After an error the machine can go on with the next record.
func (m *Machine) Apply(r Record, timestamp int64) error {
	var k key
	if err := json.Unmarshal(r.Key, &k); err != nil {
		return fmt.Errorf("its key: %w", err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.shared {
		m.current, m.shared = m.current.clone(), false
	}
	return m.current.apply(k, r, timestamp)
}

func (s *State) clone() *State {
	return &State{
		subjects: maps.Clone(s.subjects), ids: maps.Clone(s.ids), guids: maps.Clone(s.guids),
		configs: maps.Clone(s.configs), modes: maps.Clone(s.modes), contexts: maps.Clone(s.contexts),
		maxIDs: maps.Clone(s.maxIDs), markedIDs: maps.Clone(s.markedIDs), spellings: maps.Clone(s.spellings), parser: s.parser,
	}
}

func (s *State) apply(k key, r Record, timestamp int64) (err error) {
	switch k.Type {
	case keySchema:
		err = s.applySchema(k, r.Value, timestamp)
	case keyConfig:
		err = applyEntry(s.configs, k.Subject, r.Value, func(v configValue) Config { return v.Config })
	case keyMode:
		err = applyEntry(s.modes, k.Subject, r.Value, func(v modeValue) Mode { return v.Mode })
	case keyContext:
		err = applyEntry(s.contexts, k.Context, r.Value, func(contextValue) bool { return true })
	case keyDeleteSubject:
		return s.applyDeleteSubject(k.Subject, r.Value)
	case keyClearSubject:
		s.applyClearSubject(k.Subject, r.Value)
		return nil
	case keyNoop:
		return s.applyMaxID(k.Context, r.Value)
	default:
		return nil
	}
	if r.Value != nil && !bytes.Equal(r.Key, k.bytes()) && !slices.Contains(s.spellings[k], string(r.Key)) {
		s.spellings[k] = append(s.spellings[k], string(r.Key))
	}
	return err
}

func applyEntry[V, E any](entries map[string]E, name string, value []byte, entryOf func(V) E) error {
	if value == nil {
		delete(entries, name)
		return nil
	}
	var v V
	err := json.Unmarshal(value, &v)
	if err == nil {
		entries[name] = entryOf(v)
	}
	return err
}

func (s *State) applySchema(k key, value []byte, timestamp int64) error {
	old := s.at(k.Subject, k.Version)
	if value == nil {
		s.remove(old)
		return nil
	}
	v := &Version{Timestamp: timestamp, forms: new(forms)}
	v.ID = -1
	err := json.Unmarshal(value, &v.schemaValue)
	v.Subject, v.Number = k.Subject, k.Version
	context := v.Context()
	s.maxIDs[context] = max(s.maxIDs[context], v.ID) // even the id of a damaged record may be in use
	if err != nil {
		return err
	} else if v.ID < 0 || v.Number < 1 {
		return errors.New("it lacks an id or a version")
	}
	v.seal()
	if holders := s.ids[v.idKey()]; len(holders) > 0 && holders[0].Text == v.Text {
		v.Text = holders[0].Text // one copy in memory
	} else if len(holders) > 0 && holders[0] != old {
		return fmt.Errorf("id %d already belongs to another schema, in subject %q", v.ID, holders[0].Subject)
	}
	s.remove(old)
	s.add(v)
	return nil
}

func (s *State) applyDeleteSubject(subject string, value []byte) error {
	if value == nil {
		return nil
	}
	var upTo deleteSubjectValue
	if err := json.Unmarshal(value, &upTo); err != nil {
		return err
	}
	for _, v := range s.subjects[subject] {
		if v.Number <= upTo.Version && !v.Deleted {
			deleted := *v
			deleted.Deleted = true
			s.remove(v)
			s.add(&deleted)
		}
	}
	return nil
}

func (s *State) applyClearSubject(scope string, value []byte) {
	if value == nil {
		return
	}
	for _, v := range s.inScope(scope) {
		if v.Deleted {
			s.remove(v)
		}
	}
}

func (s *State) applyMaxID(context string, value []byte) error {
	if context == "" || value == nil {
		return nil
	}
	var v maxIDValue
	err := json.Unmarshal(value, &v)
	s.markedIDs[context], s.maxIDs[context] = v.MaxID, max(s.maxIDs[context], v.MaxID)
	return err
}

func (s *State) add(v *Version) {
	versions := s.subjects[v.Subject]
	if i, _ := search(versions, v.Number); i < len(versions) {
		s.subjects[v.Subject] = slices.Insert(slices.Clip(versions), i, v)
	} else {
		s.subjects[v.Subject] = append(versions, v)
	}
	s.ids[v.idKey()] = append(s.ids[v.idKey()], v)
	s.guids[v.GUID] = append(s.guids[v.GUID], v)
	if context := v.Context(); context != schema.DefaultContext {
		s.contexts[context] = true
	}
}

func (s *State) remove(v *Version) {
	if v != nil {
		removeFrom(s.subjects, v.Subject, v)
		removeFrom(s.ids, v.idKey(), v)
		removeFrom(s.guids, v.GUID, v)
	}
}

func removeFrom[K comparable](index map[K][]*Version, k K, v *Version) {
	if index[k] = Filter(index[k], func(o *Version) bool { return o != v }); len(index[k]) == 0 {
		delete(index, k)
	}
}
