package state

import (
	"cmp"
	"slices"

	"github.com/moldau/moldau/internal/schema"
)

// DeleteVersion deletes a version softly, or permanently one that is soft-deleted. It returns its number.
func (s *State) DeleteVersion(subject string, number int, permanent bool) (int, []Record, error) {
	versions, err := s.Versions(subject, true)
	if err != nil {
		return 0, nil, err
	}
	v := s.at(subject, number)
	if number == Latest && permanent {
		v = versions[len(versions)-1]
	}
	switch {
	case v == nil:
		return 0, nil, errVersionNotFound(number)
	case v.Deleted && !permanent:
		return 0, nil, VersionSoftDeleted.Errorf("version %d of subject %q is already soft-deleted; add permanent=true to delete it permanently", v.Number, subject)
	}
	if err := cmp.Or(s.checkWritable(subject), s.checkUnreferenced([]*Version{v}, permanent)); err != nil {
		return 0, nil, err
	}
	switch {
	case !permanent:
		value := v.schemaValue
		value.Deleted = true
		return v.Number, s.put(v.key(), value), nil
	case !v.Deleted:
		return 0, nil, VersionNotSoftDeleted.Errorf("version %d of subject %q must be soft-deleted before it can be deleted permanently", v.Number, subject)
	case len(versions) == 1:
		return v.Number, s.eraseSubject(subject), nil
	}
	return v.Number, s.erase([]*Version{v}), nil
}

// DeleteSubject deletes all versions of a subject softly, or permanently if all are soft-deleted. It
// returns their numbers.
func (s *State) DeleteSubject(subject string, permanent bool) (numbers []int, records []Record, err error) {
	all, err := s.Versions(subject, true)
	if err != nil {
		return nil, nil, err
	}
	affected := Live(all, permanent)
	if len(affected) == 0 {
		return nil, nil, SubjectSoftDeleted.Errorf("subject %q is already soft-deleted; add permanent=true to delete it permanently", subject)
	}
	if err := cmp.Or(s.checkWritable(subject), s.checkUnreferenced(affected, permanent)); err != nil {
		return nil, nil, err
	}
	for _, v := range affected {
		numbers = append(numbers, v.Number)
	}
	if !permanent {
		// The record replaces an earlier one of the subject, so it must cover what that one did.
		return numbers, s.put(key{Type: keyDeleteSubject, Subject: subject}, deleteSubjectValue{subject, all[len(all)-1].Number}), nil
	} else if len(Live(all, false)) > 0 {
		return nil, nil, SubjectNotSoftDeleted.Errorf("subject %q must be soft-deleted before it can be deleted permanently", subject)
	}
	return numbers, s.eraseSubject(subject), nil
}

// DeleteContext deletes a context that has no versions. Its ids stay used.
func (s *State) DeleteContext(context string) ([]Record, error) {
	if len(s.inScope(schema.Qualify(context, ""))) > 0 {
		return nil, ContextNotEmpty.Errorf("context %q is not empty; delete its subjects permanently first", context)
	}
	if !s.contexts[context] {
		return nil, nil
	}
	return s.put(key{Type: keyContext, Context: context}, nil), nil
}

// checkUnreferenced returns an error if a version outside targets refers to one of them. Soft-deleted
// versions count if deleted is set. The error names an id, because the caller may not see the subject.
func (s *State) checkUnreferenced(targets []*Version, deleted bool) error {
	for _, v := range Live(s.ReferencedBy(targets...), deleted) {
		if !slices.Contains(targets, v) {
			return ReferenceExists.Errorf("the schema with id %d refers to a version that would be deleted; delete that schema first", v.ID)
		}
	}
	return nil
}

func (s *State) eraseSubject(subject string) []Record {
	records := s.erase(s.subjects[subject])
	if _, ok := s.configs[subject]; ok {
		records = append(records, s.put(key{Type: keyConfig, Subject: subject}, nil)...)
	}
	if _, ok := s.modes[subject]; ok {
		records = append(records, s.put(key{Type: keyMode, Subject: subject}, nil)...)
	}
	return records
}

// erase deletes versions permanently. Compaction then removes every trace of their ids, so the highest
// ids are recorded first.
func (s *State) erase(versions []*Version) []Record {
	if len(versions) == 0 {
		return nil
	}
	records := s.MarkIDs()
	for _, v := range slices.Backward(versions) {
		records = append(records, s.put(v.key(), nil)...)
	}
	return records
}

// Barrier returns a record that changes nothing.
func Barrier() Record { return Record{Key: key{Type: keyNoop}.bytes()} }
