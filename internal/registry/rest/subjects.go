package rest

import (
	"cmp"
	"errors"
	"slices"

	"github.com/moldau/moldau/internal/registry/state"
)

func (r *request) listSubjects() (any, error) {
	prefix := r.qualify(r.query.Get("subjectPrefix"))
	if !r.query.Has("subjectPrefix") && r.context == "" {
		prefix = state.AnyContext
	}
	versions, err := r.visible(state.Live(r.state.WithPrefix(prefix), r.flag("deleted") || r.flag("deletedOnly")))
	if err != nil {
		return nil, err
	}
	subjects := subjectsOf(versions)
	if r.flag("deletedOnly") {
		subjects = slices.DeleteFunc(subjects, func(subject string) bool {
			live, _ := r.state.Versions(subject, false)
			return len(live) > 0
		})
	}
	return page(r, subjects)
}

func (r *request) listVersions() (any, error) {
	subject, err := r.subject(toSee)
	if err != nil {
		return nil, err
	}
	negative, only := r.flag("deletedAsNegative"), r.flag("deletedOnly")
	versions, err := r.state.Versions(subject, negative || only || r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	if only && !negative {
		versions = state.Filter(versions, func(v *state.Version) bool { return v.Deleted })
	}
	return page(r, each(versions, func(v *state.Version) int {
		if negative && v.Deleted {
			return -v.Number
		}
		return v.Number
	}))
}

// target returns the version that the path names.
func (r *request) target(deleted bool) (*state.Version, error) {
	subject, denied := r.subject(toSee)
	number, invalid := r.version()
	if err := cmp.Or(denied, invalid); err != nil {
		return nil, err
	}
	return r.state.Version(subject, number, deleted)
}

func (r *request) getVersion() (any, error) {
	v, err := r.target(r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return r.render(v)
}

func (r *request) listReferrers() (any, error) {
	v, err := r.target(true)
	if err != nil {
		return nil, err
	}
	referrers, err := r.visible(state.Live(r.state.ReferencedBy(v), r.flag("deleted")))
	if err != nil {
		return nil, err
	}
	ids := each(referrers, func(v *state.Version) int { return v.ID })
	slices.Sort(ids)
	return page(r, slices.Compact(ids))
}

func (r *request) getByMetadata() (any, error) {
	subject, err := r.subject(toSee)
	if err != nil {
		return nil, err
	}
	keys, values, properties := r.query["key"], r.query["value"], map[string]string{}
	for i := range keys {
		properties[keys[i]] = values[i]
	}
	v, err := r.state.WithProperties(subject, properties, r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return r.render(v)
}

// schema returns the subject of the path and the schema in the body.
func (r *request) schema() (subject string, s state.Request, err error) {
	if subject, err = r.subject(toSee); err == nil {
		err = r.decode(&s)
	}
	s.Normalize, s.Allow = r.flag("normalize"), r.allowSeeing
	return subject, s, err
}

func (r *request) lookUp() (any, error) {
	subject, s, err := r.schema()
	if err != nil {
		return nil, err
	}
	v, err := r.state.Lookup(subject, s, r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return r.render(v)
}

func (r *request) register() (any, error) {
	subject, s, err := r.schema()
	if err != nil {
		return nil, err
	}
	return r.add(subject, s)
}

// add registers a schema. Repeating a registration is a lookup, and needs no other right than that:
// serializers register every schema that they use, including shared ones that others own.
func (r *request) add(subject string, s state.Request) (any, error) {
	s.Force = r.flag("force")
	v, records, err := r.state.Register(subject, s)
	if err == nil && len(records) == 0 {
		return r.render(v)
	}
	denied := r.allow(toRegister, subject)
	if denied == nil && s.Force {
		denied = r.allow(toConfigure, subject)
	}
	if denied == nil && s.ID != nil && (*s.ID > 0 || err == nil && v.ID == 0) { // all subjects share the ids
		denied = r.allowAdministrator("import a schema")
	}
	if err := cmp.Or(denied, err); err != nil {
		return nil, err
	}
	r.records = records
	return r.render(v)
}

func (r *request) retag() (any, error) {
	var change state.Retagging
	subject, denied := r.subject(toRegister)
	number, invalid := r.version()
	if err := cmp.Or(denied, invalid, r.decode(&change)); err != nil {
		return nil, err
	}
	subject, s, err := r.state.Retagged(subject, number, change)
	if err != nil {
		return nil, err
	}
	s.Allow = r.allowSeeing
	return r.add(subject, s)
}

func (r *request) check() (any, error) {
	subject, s, err := r.schema()
	number, invalid := r.version()
	if err := cmp.Or(err, invalid); err != nil {
		return nil, err
	}
	messages, err := r.state.Check(subject, number, s)
	if !r.flag("verbose") {
		return map[string]any{"is_compatible": len(messages) == 0}, err
	}
	if e, ok := errors.AsType[*state.Error](err); ok && e.Code == state.InvalidSchema {
		messages, err = []string{e.Message}, nil
	}
	return map[string]any{"is_compatible": len(messages) == 0, "messages": append([]string{}, messages...)}, err
}

func (r *request) deleteVersion() (result any, err error) {
	subject, denied := r.subject(toDelete)
	number, invalid := r.version()
	if err = cmp.Or(denied, invalid); err == nil {
		result, r.records, err = r.state.DeleteVersion(subject, number, r.flag("permanent"))
	}
	return result, err
}

func (r *request) deleteSubject() (result any, err error) {
	subject, err := r.subject(toDelete)
	if err == nil {
		result, r.records, err = r.state.DeleteSubject(subject, r.flag("permanent"))
	}
	return result, err
}
