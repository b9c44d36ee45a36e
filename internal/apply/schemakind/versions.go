package schemakind

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/apply"
	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/registry/state"
)

// A registration is the body of a request that adds a version.
type registration struct {
	state.Content
	ID      *int `json:"id,omitempty"`
	Version int  `json:"version,omitempty"`
}

func hasID(v *Version) bool { return v.ID != nil }

// at returns a version, which may be soft-deleted, or nil.
func (r *registry) at(subject string, number int) *state.Version {
	if v, err := r.copy.Version(subject, number, true); err == nil && v.Subject == subject {
		return v
	}
	return nil
}

// placeWhile finds or adds the next versions of a subject for as long as they are due, each after those that it refers to.
func (p *planner) placeWhile(e *edit, due func(*Version) bool) {
	for !e.failed && e.next < len(e.Versions) && due(&e.Versions[e.next]) {
		i := e.next
		e.next++ // first, so that a cycle ends in a missing reference
		v := e.Versions[i]
		for _, ref := range state.Qualified(contextOf(e.scope), v.content.References) {
			if other := p.byName[ref.Subject]; other != nil {
				p.placeWhile(other, func(next *Version) bool { return p.at(ref.Subject, ref.Version) == nil && (hasID(next) || !hasID(&v)) })
			}
		}
		var err error
		e.placed[i], err = p.place(e, v)
		p.refuse(e, v.Position, err)
	}
}

// place returns the number that a version has in the registry, or 0 if it needs none.
func (p *planner) place(e *edit, v Version) (int, error) {
	if err := resolve(p.cluster.Secrets, &v.content.Metadata); err != nil {
		return 0, err
	}
	if v.ID != nil {
		return v.Number, p.importVersion(e, v)
	}
	if old := p.at(e.scope, v.Number); old != nil {
		return v.Number, p.checkSame(old, v)
	}
	if found := p.copy.Find(e.scope, v.content, p.live(e.scope)); found != nil {
		return found.Number, v.checkNumber(found.Number)
	}
	if v.Deleted && v.Number == 0 {
		return 0, nil
	}
	if i := slices.IndexFunc(e.Versions[e.next:], func(later Version) bool { return p.copy.Find(e.scope, later.content, p.live(e.scope)) != nil }); i >= 0 {
		return 0, fmt.Errorf("the registry lacks this version but has the one on line %d, so the older one would become the latest; delete it from the file, or move it to the end", e.Versions[e.next+i].Line)
	}
	return p.register(e, v, registration{Content: v.content})
}

func (v Version) checkNumber(number int) error {
	if v.Number != 0 && v.Number != number {
		return fmt.Errorf("this schema is version %d in the registry, not %d; correct or delete version", number, v.Number)
	}
	return nil
}

// checkSame returns an error unless a version of the registry is, or can again be, that of the file.
func (p *planner) checkSame(old *state.Version, v Version) error {
	switch {
	case p.copy.Find(old.Subject, v.content, []*state.Version{old}) == nil:
		return fmt.Errorf("the registry has another schema as version %d, and a version cannot change; add yours at the end, without version and id", v.Number)
	case v.ID != nil && *v.ID != old.ID:
		return fmt.Errorf("version %d has the id %d in the registry, not %d; delete the ids from the file, unless records with them are to be read here", v.Number, old.ID, *v.ID)
	case v.ID == nil && old.Deleted && !v.Deleted:
		return fmt.Errorf("version %d is deleted in the registry; write deleted: true, or id: %d to restore it", v.Number, old.ID)
	}
	return nil
}

func (p *planner) importVersion(e *edit, v Version) error {
	old := p.at(e.scope, v.Number)
	if old != nil {
		if err := p.checkSame(old, v); err != nil || !old.Deleted || v.Deleted {
			return err
		}
	}
	if err := p.checkImport(e, v); err != nil {
		return err
	}
	if !p.mode(e.scope).Imports() {
		if err := p.requestMode(e.scope, state.Import); err != nil {
			return err
		}
	}
	_, err := p.register(e, v, registration{Content: v.content, ID: v.ID, Version: v.Number})
	if refused, ok := errors.AsType[*state.Error](err); ok && refused.Code == state.NotPermitted {
		return fmt.Errorf("%w; delete the ids from the file, unless records with them are to be read here", err)
	}
	return err
}

// checkImport applies the guards that the mode IMPORT would lift.
func (p *planner) checkImport(e *edit, v Version) error {
	if mode := p.mode(e.scope); isReadOnly(mode) {
		return fmt.Errorf("it is in read-only mode (%s); give it mode: readwrite to add a version", mode)
	}
	if e.history || v.Deleted || v.Number < p.at(e.scope, state.Latest).Number {
		return nil
	}
	messages, err := p.copy.Check(e.scope, 0, state.Request{Content: v.content})
	if len(messages) > 0 {
		return fmt.Errorf("version %d is incompatible with an earlier one: %s", v.Number, strings.Join(messages, ", "))
	}
	return err
}

func (p *planner) register(e *edit, v Version, body registration) (int, error) {
	if err := p.checkNotAlias(e); err != nil {
		return 0, err
	}
	added, records, err := p.copy.Register(e.scope, state.Request{Content: body.Content, ID: body.ID, Version: body.Version})
	if err != nil {
		return 0, err
	}
	if len(records) == 0 {
		return added.Number, v.checkNumber(added.Number)
	}
	if err := p.record(records, request{method: http.MethodPost, path: schemalist.SubjectPath(e.scope) + "/versions", body: body}); err != nil {
		return 0, err
	}
	fields := map[string]string{"format": fileWord(string(added.Format()))}
	if v.ID != nil {
		fields["id"] = strconv.Itoa(*v.ID)
	}
	if v.SchemaFile != "" {
		fields["file"] = v.SchemaFile
	}
	p.step(apply.Change{Name: versionName(added), Action: apply.Create, Where: v.Position, Fields: apply.DiffFields(nil, fields)})
	return added.Number, v.checkNumber(added.Number)
}

func versionName(v *state.Version) string { return fmt.Sprintf("%s:%d", v.Subject, v.Number) }

// doomed returns the live versions of a subject that are to be soft-deleted.
func (p *planner) doomed(e *edit) []*state.Version {
	deleted := make(map[int]bool)
	for i, number := range e.placed {
		deleted[number] = e.Versions[i].Deleted // a later entry for the same schema decides
	}
	return state.Filter(p.live(e.scope), func(v *state.Version) bool { return e.pruned || deleted[v.Number] })
}

// deleteVersions deletes what it can, in rounds, because a version must outlast those that refer to it.
func (p *planner) deleteVersions(chosen func(*edit) bool) {
	for again := true; again; {
		again = false
		for _, e := range p.edits {
			for _, v := range p.doomed(e) {
				if chosen(e) && !e.failed && p.deleteVersion(e, v) == nil {
					again = true
				}
			}
		}
	}
}

func (p *planner) deleteVersion(e *edit, v *state.Version) error {
	if err := p.checkNotAlias(e); err != nil {
		return err
	}
	_, records, err := p.copy.DeleteVersion(e.scope, v.Number, false)
	if err != nil {
		return err
	}
	if err := p.record(records, request{method: http.MethodDelete, path: schemalist.VersionPath(e.scope, v.Number)}); err != nil {
		return err
	}
	change := apply.Change{Name: versionName(v), Action: apply.Delete}
	if !e.pruned {
		change.Action = apply.Update
		change.Where = e.Position
		change.Fields = []apply.Field{{Name: "deleted", From: new("false"), To: new("true")}}
	}
	p.step(change)
	return nil
}

// checkVersions says why a version was not deleted, and keeps a run from succeeding if the file's last one
// is not the latest, as after a revert.
func (p *planner) checkVersions(e *edit) error {
	if left := p.doomed(e); len(left) > 0 {
		return fmt.Errorf("version %d cannot be deleted: %w", left[0].Number, p.deleteVersion(e, left[0]))
	}
	for i, v := range slices.Backward(e.Versions) {
		if v.Deleted {
			continue
		}
		if latest := p.at(e.scope, state.Latest); latest != nil && latest.Number != e.placed[i] {
			p.Incompletef("%s: this is version %d of subject %s, but the latest is %d, which stays; add it to the file, with deleted: true to take it back", v.Place(), e.placed[i], e.Name, latest.Number)
		}
		break
	}
	return nil
}
