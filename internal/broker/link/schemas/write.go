package schemas

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"math"
	"net/http"
	"slices"

	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/schema"
)

const (
	// This registry's own ids stay between one and two idGaps above the source's, and move on at half of one.
	idGap = 100_000
	// reservation is the subject that has an id for a moment, so that the registry goes on above it.
	reservation = "moldau-link-reserved-ids"
)

// importRequest is the body of a registration with an id.
type importRequest struct {
	schemalist.Content
	ID      int `json:"id"`
	Version int `json:"version,omitempty"`
}

// A writer carries out a plan.
type writer struct {
	*Follower
	plan    *plan
	byName  map[string]*subject
	pending map[versionKey]*version
	opened  map[string]bool // the subjects that are in the mode IMPORT
}

// write marks the subjects that it notes or changes as unsettled. It sets the problem of those that it could not complete.
func (f *Follower) write(ctx context.Context, p *plan) error {
	w := &writer{Follower: f, plan: p, byName: map[string]*subject{}, pending: map[versionKey]*version{}, opened: map[string]bool{}}
	kept := slices.DeleteFunc(slices.Clone(p.subjects), func(s *subject) bool { return !s.kept })
	var missing, deleted []*version
	contexts := make(map[string]bool)
	for _, s := range kept {
		w.byName[s.name] = s
		contexts[contextOf(s.name)] = true
		missing = append(missing, s.missing...)
		deleted = append(deleted, s.deleted...)
	}
	for _, v := range missing {
		w.pending[keyOf(v)] = v
	}
	for context := range contexts {
		if err := w.reserve(ctx, context); err != nil {
			return fmt.Errorf("the source's ids cannot be reserved: %w", err)
		}
	}
	if err := w.take(ctx, kept); err != nil {
		return err
	}
	for _, v := range missing {
		if err := w.register(ctx, v); err != nil {
			return err
		}
	}
	slices.SortFunc(deleted, func(a, b *version) int { return cmp.Compare(b.ID, a.ID) }) // referrers first
	for _, v := range deleted {
		if err := w.change(ctx, v, http.MethodDelete, schemalist.VersionPath(v.Subject, v.Number), nil); err != nil {
			return err
		}
	}
	return nil
}

// reserve makes the registry give out ids that the source will not reach soon. The distance depends on the cluster, so
// that links in both directions do not choose the same ids.
func (w *writer) reserve(ctx context.Context, context string) error {
	theirs := w.plan.source.highest[context].ID
	ours := 0
	if top := w.plan.here.highest[context]; top != nil {
		ours = max(top.ID, w.target.lastID(ctx, top))
	}
	name := schema.Qualify(context, reservation)
	id := int64(theirs) + idGap + int64(crc32.ChecksumIEEE([]byte(w.plan.img.ClusterID()))%idGap)
	if ours < theirs+idGap/2 && id < math.MaxInt32-idGap {
		if err := w.target.setMode(ctx, name, importing); err != nil {
			return err
		}
		placeholder := importRequest{Content: schemalist.Content{Text: `{"type":"fixed","name":"Reserved","size":1}`}, ID: int(id)}
		if err := w.target.do(ctx, http.MethodPost, schemalist.SubjectPath(name)+"/versions", placeholder, nil); err != nil {
			return err
		}
	} else if w.plan.here.subjects[name] == nil {
		return nil
	}
	for _, query := range []string{"", "?permanent=true"} {
		if err := w.target.do(ctx, http.MethodDelete, schemalist.SubjectPath(name)+query, nil, nil); err != nil && !isNotFound(err) {
			return err
		}
	}
	return nil
}

// take notes the subjects that have no note yet.
func (w *writer) take(ctx context.Context, kept []*subject) error {
	notes := make(map[string]*string)
	stored := w.pair.Notes()
	for _, s := range kept {
		if _, noted := stored[notePrefix+s.name]; noted {
			continue
		}
		mode := inherited
		if w.plan.here.subjects[s.name] != nil && !w.notedElsewhere(s.name) {
			var err error
			if mode, err = w.target.mode(ctx, s.name); err != nil {
				return err
			}
		}
		notes[notePrefix+s.name] = &mode
		w.unsettled[s.name] = nil
	}
	return w.pair.SetNotes(ctx, notes)
}

// notedElsewhere reports whether a subject's mode is the work of another link.
func (w *writer) notedElsewhere(name string) bool {
	return slices.ContainsFunc(slices.Collect(w.plan.img.Links()), func(l *metadata.Link) bool {
		return w.plan.img.Config(metadata.LinkNotes(l.Name))[notePrefix+name] != ""
	})
}

// register imports a version that is pending, after those that it refers to.
func (w *writer) register(ctx context.Context, v *version) error {
	if w.pending[keyOf(v)] == nil {
		return nil
	}
	delete(w.pending, keyOf(v))
	s := w.byName[v.Subject]
	original := w.plan.source.versions[versionKey{subject: s.source, number: v.Number}]
	for i, ref := range v.References {
		key := versionKey{subject: schema.Qualify(contextOf(v.Subject), ref.Subject), number: ref.Version}
		if first := w.pending[key]; first != nil {
			if err := w.register(ctx, first); err != nil {
				return err
			}
		}
		there := w.plan.source.versions[versionKey{subject: schema.Qualify(contextOf(v.Subject), original.References[i].Subject), number: ref.Version}]
		here := w.plan.here.versions[key]
		if here == nil || there == nil || here.ID != there.ID || w.plan.inConflict(key.subject) {
			s.problem = cmp.Or(s.problem, fmt.Sprintf("its version %d refers to version %d of subject %s, which does not follow", v.Number, ref.Version, key.subject))
			return nil
		}
	}
	return w.change(ctx, v, http.MethodPost, schemalist.SubjectPath(v.Subject)+"/versions", importRequest{Content: v.Content, ID: v.ID, Version: v.Number})
}

// inConflict reports whether the subject of that name here is not what the source has.
func (p *plan) inConflict(name string) bool {
	return slices.ContainsFunc(p.subjects, func(s *subject) bool { return s.problem != "" && !s.kept && s.name == name })
}

// change sends a request that imports or deletes a version. It returns only errors that end the round.
func (w *writer) change(ctx context.Context, v *version, method, path string, body any) (err error) {
	if !w.opened[v.Subject] {
		w.opened[v.Subject] = true
		w.unsettled[v.Subject] = nil
		err = w.target.setMode(ctx, v.Subject, importing)
	}
	if err == nil {
		err = w.target.do(ctx, method, path, body, nil)
	}
	switch s := w.byName[v.Subject]; {
	case isAboutSubject(err):
		s.problem = cmp.Or(s.problem, fmt.Sprintf("for its version %d, %v", v.Number, err))
		return nil
	case err == nil && method == http.MethodPost:
		w.plan.here.add(v)
	}
	return err
}
