package state

import (
	"cmp"
	"math"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

// Register returns the version of a subject that has the schema of a request. If there is none yet, it
// also returns the records that add it.
func (s *State) Register(subject string, r Request) (*Version, []Record, error) {
	importing := s.effectiveMode(subject).Imports()
	if r.ID != nil && (*r.ID < 0 || *r.ID == 0 && !importing) { // how clients say "none"
		r.ID = nil
	}
	if err := cmp.Or(checkSubject(subject), r.RuleSet.validate(), r.checkNumbers()); err != nil {
		return nil, nil, err
	}
	if latest := s.at(subject, Latest); latest != nil && !importing && strings.TrimSpace(r.Text) == "" {
		r.Type, r.Text, r.References = latest.Type, latest.Text, latest.References // only metadata or rules change
	}
	r, err := s.withTags(r)
	if err == nil && r.PropagateTags && !importing {
		r, err = s.withTagsOf(r, s.at(subject, Latest))
	}
	if err != nil {
		return nil, nil, err
	}
	given, err := s.candidate(subject, r)
	if err != nil {
		return nil, nil, err
	}
	c, place := given, s.imported
	if !importing {
		c, place = s.inherit(given), s.next
	}
	if v := s.registered(given, c, r); v != nil {
		return v, nil, nil
	}
	if err := cmp.Or(s.checkMode(subject, r), c.invalid); err != nil {
		return nil, nil, err
	}
	value, err := place(c, r)
	if err != nil {
		return nil, nil, err
	}
	v := &Version{schemaValue: value, forms: new(forms)}
	v.seal()
	return v, s.recordsOf(v), nil
}

func (r Request) checkNumbers() error {
	if r.Version < Latest || r.Version > math.MaxInt32 {
		return InvalidVersion.Errorf("version %d is not between 1 and %d", r.Version, math.MaxInt32)
	}
	if id := valueOf(r.ID); id > math.MaxInt32 {
		return InvalidSchema.Errorf("id %d is above the limit of %d", id, math.MaxInt32)
	}
	return nil
}

// registered returns the live version that makes a request a repetition, or nil. given is the schema
// as it was sent, and inherited as it would be stored.
func (s *State) registered(given, inherited *candidate, r Request) *Version {
	wanted := s.at(given.subject, r.Version)
	versions := Filter(s.subjects[given.subject], func(v *Version) bool {
		return !v.Deleted && (r.Version == 0 || v == wanted) && (r.ID == nil || v.ID == *r.ID)
	})
	if c := given.config; cmp.Or(c.DefaultMetadata, c.OverrideMetadata) == nil && cmp.Or(c.DefaultRuleSet, c.OverrideRuleSet) == nil {
		if v := s.find(given, versions); v != nil {
			return v
		}
	}
	return s.find(inherited, versions)
}

func (s *State) checkMode(subject string, r Request) error {
	if err := s.checkWritable(subject); err != nil {
		return err
	}
	switch importing := s.effectiveMode(subject).Imports(); {
	case importing && r.ID == nil:
		return NotPermitted.Errorf("subject %q is in import mode, which needs an id; give one, or set the mode READWRITE", subject)
	case !importing && r.ID != nil:
		return NotPermitted.Errorf("subject %q is not in import mode; omit the id, or set the mode IMPORT", subject)
	}
	return nil
}

func (s *State) nextNumber(subject string) (int, error) {
	versions := s.subjects[subject]
	if len(versions) == 0 {
		return 1, nil
	}
	last := versions[len(versions)-1].Number
	if last >= math.MaxInt32 {
		return 0, NotPermitted.Errorf("subject %q has reached the highest version", subject)
	}
	return last + 1, nil
}

// next makes the candidate the next version of its subject.
func (s *State) next(c *candidate, r Request) (v schemaValue, err error) {
	number, err := s.nextNumber(c.subject)
	if err != nil {
		return v, err
	} else if r.Version > 0 && r.Version != number {
		return v, InvalidSchema.Errorf("the next version of subject %q is %d, not %d", c.subject, number, r.Version)
	}
	if err := c.checkNew(); err != nil {
		return v, err
	}
	context := contextOf(c.subject)
	for _, ref := range Qualified(context, c.References) {
		if target := s.at(ref.Subject, ref.Version); target == nil || target.Deleted {
			return v, InvalidSchema.Errorf("Invalid schema: reference %q is to %s, which is deleted", ref.Name, ref)
		}
	}
	_, asked := c.Metadata.Property(versionProperty)
	if _, usual := valueOf(s.at(c.subject, Latest)).Metadata.Property(versionProperty); asked || usual && r.Metadata == nil || r.Version != 0 {
		c.Metadata = c.Metadata.withVersion(number)
	}
	if !r.Force {
		if messages := s.incompatibilities(c, Live(s.subjects[c.subject], false)); len(messages) > 0 {
			return v, Incompatible.Errorf("Schema being registered is incompatible with an earlier schema for subject %q, details: [%s]", c.subject, strings.Join(messages, ", "))
		}
	}
	if holder := s.holder(c); holder != nil {
		return holder.as(c.subject, number), nil
	}
	if s.maxIDs[context] >= math.MaxInt32 {
		return v, NotPermitted.Errorf("context %q has used the highest id; use another context", context)
	}
	v = schemaValue{Subject: c.subject, Number: number, ID: s.maxIDs[context] + 1, Content: c.Content, Form: canonicalForm}
	v.Text = c.text
	return v, nil
}

// as returns a live version of a subject with the id and the content of v.
func (v *Version) as(subject string, number int) schemaValue {
	value := v.schemaValue
	value.Subject, value.Number, value.Deleted = subject, number, false
	return value
}

// imported gives the candidate the id and the version of the request. Its text is kept as it is, so
// that it has the same GUID as in the registry that it comes from.
func (s *State) imported(c *candidate, r Request) (v schemaValue, err error) {
	number := r.Version
	if number <= 0 {
		if number, err = s.nextNumber(c.subject); err != nil {
			return v, err
		}
	}
	if old := s.at(c.subject, number); old != nil && old.ID != *r.ID {
		return v, NotPermitted.Errorf("version %d of subject %q already has the id %d; delete it permanently first", number, c.subject, old.ID)
	}
	if holders := s.ids[idKey{contextOf(c.subject), *r.ID}]; len(holders) > 0 {
		if !c.Metadata.equal(holders[0].Metadata) || !s.sameSchema(c, holders[0]) {
			return v, NotPermitted.Errorf("id %d already belongs to another schema in context %q", *r.ID, contextOf(c.subject))
		}
		return holders[0].as(c.subject, number), nil
	}
	v = schemaValue{Subject: c.subject, Number: number, ID: *r.ID, Content: c.Content}
	if v.Text = strings.TrimPrefix(v.Text, "\ufeff"); v.Text == c.text {
		v.Form = canonicalForm
	}
	return v, nil
}

// recordsOf returns the records that add v. It replaces earlier soft-deleted versions of the same
// schema that nothing refers to.
func (s *State) recordsOf(v *Version) (records []Record) {
	if context := v.Context(); context != schema.DefaultContext && !s.contexts[context] {
		records = s.put(key{Type: keyContext, Context: context}, contextValue{tenant, context})
	}
	records = append(records, s.put(v.key(), v.schemaValue)...)
	return append(records, s.erase(Filter(s.subjects[v.Subject], func(old *Version) bool {
		return old.Deleted && old.ID == v.ID && old.Number < v.Number && len(s.ReferencedBy(old)) == 0
	}))...)
}
