package state

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

// A State is the registry after some prefix of the topic. It never changes, and callers must not
// change what its methods return.
//
// Subjects are in the form that schema.Qualify returns. A scope is a subject, a context such as
// ":.staging:", "" for the default context, or GlobalScope.
type State struct {
	subjects map[string][]*Version // by ascending number, including soft-deleted ones
	ids      map[idKey][]*Version
	guids    map[GUID][]*Version

	configs  map[string]Config // by scope
	modes    map[string]Mode   // by scope
	contexts map[string]bool   // all but the default

	maxIDs    map[string]int // by context: the highest id ever seen
	markedIDs map[string]int // by context: the highest id that survives any deletion

	spellings map[key][]string // of keys, if they differ from key.bytes
	parser    *parser
	reserve   schema.Reserve // nil unless the state is from Within
}

type idKey struct {
	context string
	id      int
}

// A Version is a version of a subject.
type Version struct {
	schemaValue
	GUID      GUID
	Timestamp int64 // in Unix milliseconds; 0 until its record is applied

	forms *forms
}

// Latest stands for the highest version that is not deleted.
const Latest = -1

// AnyContext starts a subject prefix that applies in every context.
const AnyContext = ":*:"

// Context returns the context of the version's subject.
func (v *Version) Context() string { return contextOf(v.Subject) }

func (v *Version) idKey() idKey { return idKey{v.Context(), v.ID} }

func (v *Version) key() key { return key{Type: keySchema, Subject: v.Subject, Version: v.Number} }

// seal derives what the record does not hold.
func (v *Version) seal() {
	v.tidy()
	if v.hasMaps() {
		v.Form = 0 // so that every release parses the text before it compares it
	}
	if len(v.MD5) == len(v.GUID) {
		v.GUID = GUID(v.MD5)
	} else {
		v.GUID = v.guid()
	}
}

func contextOf(subject string) string {
	context, _ := schema.SplitSubject(subject)
	return context
}

func search(versions []*Version, number int) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, number int) int { return cmp.Compare(v.Number, number) })
}

// Filter returns the versions that keep accepts, in a new slice.
func Filter(versions []*Version, keep func(*Version) bool) []*Version {
	return slices.DeleteFunc(slices.Clone(versions), func(v *Version) bool { return !keep(v) })
}

// Live returns the versions that are not soft-deleted, or all if deleted is set.
func Live(versions []*Version, deleted bool) []*Version {
	return Filter(versions, func(v *Version) bool { return deleted || !v.Deleted })
}

func ordered(versions []*Version) []*Version {
	return slices.SortedFunc(slices.Values(versions), func(a, b *Version) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Number, b.Number))
	})
}

// at returns a version, which may be soft-deleted, or nil.
func (s *State) at(subject string, number int) *Version {
	versions := s.subjects[subject]
	if number == Latest {
		for _, v := range slices.Backward(versions) {
			if !v.Deleted {
				return v
			}
		}
	} else if i, ok := search(versions, number); ok {
		return versions[i]
	}
	return nil
}

// Versions returns the versions of a subject in ascending order, with the soft-deleted ones if deleted
// is set. It is an error if there are none.
func (s *State) Versions(subject string, deleted bool) ([]*Version, error) {
	versions := Live(s.subjects[subject], deleted)
	if len(versions) == 0 {
		return nil, errSubjectNotFound(subject)
	}
	return versions, nil
}

// Version returns a version of a subject. A subject of the default context that lacks it is looked
// for in the other contexts.
func (s *State) Version(subject string, number int, deleted bool) (*Version, error) {
	for _, candidate := range s.inContexts(subject) {
		if v := s.at(candidate, number); v != nil && (deleted || !v.Deleted) {
			return v, nil
		}
	}
	_, err := s.Versions(subject, deleted)
	return nil, cmp.Or(err, errVersionNotFound(number))
}

// inContexts returns subject and, if it names no context, its namesakes in the other contexts.
func (s *State) inContexts(subject string) []string {
	all := []string{subject}
	// A name that itself starts with a context would qualify to another subject, with other ACLs.
	if subject != "" && !strings.HasPrefix(subject, ":.") {
		for _, context := range s.Contexts()[1:] {
			all = append(all, schema.Qualify(context, subject))
		}
	}
	return all
}

// Contexts returns the names of the contexts in order, the default first.
func (s *State) Contexts() []string {
	return append([]string{schema.DefaultContext}, slices.Sorted(maps.Keys(s.contexts))...)
}

// ByID returns all versions that have an id, those of the subject hint first. The hint may also be a
// context or empty. It decides the context, because each context counts its ids separately.
func (s *State) ByID(id int, hint string) ([]*Version, error) {
	for _, subject := range s.inContexts(hint) {
		holders := s.ids[idKey{contextOf(subject), id}]
		if own := Filter(holders, func(v *Version) bool { return v.Subject == subject }); len(own) > 0 {
			return append(own, ordered(Filter(holders, func(v *Version) bool { return v.Subject != subject }))...), nil
		}
	}
	if holders := s.ids[idKey{contextOf(hint), id}]; len(holders) > 0 {
		return ordered(holders), nil
	}
	return nil, SchemaNotFound.Errorf("Schema %d not found", id)
}

// ByGUID returns all versions that have a GUID, by context.
func (s *State) ByGUID(guid GUID) []*Version {
	versions := ordered(s.guids[guid])
	slices.SortStableFunc(versions, func(a, b *Version) int { return cmp.Compare(a.Context(), b.Context()) })
	return versions
}

// MaxID returns the highest id that a context has used.
func (s *State) MaxID(context string) int { return s.maxIDs[context] }

// Size returns the numbers of subjects and of ids, including soft-deleted ones.
func (s *State) Size() (subjects, ids int) { return len(s.subjects), len(s.ids) }

// WithPrefix returns all versions of the subjects with a prefix, in order. The prefix names their
// context as a subject does, or starts with AnyContext.
func (s *State) WithPrefix(prefix string) []*Version {
	return s.where(func(subject string) bool { return HasPrefix(subject, prefix) })
}

// HasPrefix reports whether WithPrefix would list subject.
func HasPrefix(subject, prefix string) bool {
	context, name := schema.SplitSubject(subject)
	if rest, ok := strings.CutPrefix(prefix, AnyContext); ok {
		return strings.HasPrefix(name, rest)
	}
	in, rest := schema.SplitSubject(prefix)
	return context == in && strings.HasPrefix(name, rest)
}

func (s *State) inScope(scope string) []*Version {
	return s.where(func(subject string) bool { return covers(scope, subject) })
}

func (s *State) where(match func(subject string) bool) (versions []*Version) {
	for _, subject := range slices.Sorted(maps.Keys(s.subjects)) {
		if match(subject) {
			versions = append(versions, s.subjects[subject]...)
		}
	}
	return versions
}

// ReferencedBy returns the versions that refer directly to one of targets, in order.
func (s *State) ReferencedBy(targets ...*Version) (referrers []*Version) {
	wanted := map[key]bool{}
	for _, v := range targets {
		wanted[v.key()] = true
	}
	for subject, versions := range s.subjects {
		for _, v := range versions {
			if slices.ContainsFunc(v.References, func(ref schema.Reference) bool {
				return wanted[key{Type: keySchema, Subject: schema.Qualify(contextOf(subject), ref.Subject), Version: ref.Version}]
			}) {
				referrers = append(referrers, v)
			}
		}
	}
	return ordered(referrers)
}

// WithProperties returns the newest version of a subject whose metadata has all these properties.
func (s *State) WithProperties(subject string, properties map[string]string, deleted bool) (*Version, error) {
	versions, err := s.Versions(subject, deleted)
	for _, v := range slices.Backward(versions) {
		matches := v.Metadata != nil
		for name, want := range properties {
			value, ok := v.Metadata.Property(name)
			matches = matches && ok && value == want
		}
		if matches {
			return v, nil
		}
	}
	return nil, cmp.Or(err, errSchemaNotFound())
}
