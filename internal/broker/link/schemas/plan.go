package schemas

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/linkapi"
	"github.com/moldau/moldau/internal/schema"
)

// notePrefix and a subject's name here are the name of a note. Its value is the mode that the subject had.
const notePrefix = "subject "

// topicOf returns the topic that a subject is named after, or "".
func topicOf(subject string) string {
	_, name := schema.SplitSubject(subject)
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok {
			return topic
		}
	}
	return ""
}

// naming is the link's topics, as far as they decide about subjects.
type naming struct {
	pair *pair.Pair
	img  *metadata.Image
	// copied has the source's name of each topic of the link, and whether it is still read-only.
	copied map[string]bool
}

func newNaming(p *pair.Pair) naming {
	n := naming{pair: p, img: p.Image(), copied: make(map[string]bool)}
	for t := range p.Topics() {
		n.copied[t.Link.SourceName] = t.Link.ReadOnly()
	}
	return n
}

// rename returns the name here of a subject, or of a reference to it.
func (n naming) rename(subject string) string {
	topic := topicOf(subject)
	if _, linked := n.copied[topic]; !linked {
		return subject
	}
	_, name := schema.SplitSubject(subject)
	return strings.TrimSuffix(subject, name) + n.pair.Spec.TargetName(topic) + name[len(topic):]
}

// isOwn reports whether a subject of the source would be that of a topic here which the link does not copy.
func (n naming) isOwn(subject string) bool {
	if readOnly, linked := n.copied[topicOf(subject)]; linked {
		return !readOnly
	}
	_, exists := n.img.Topic(topicOf(subject))
	return exists
}

// A subject is one of the source that the link selects, or that such a one refers to.
type subject struct {
	source, name string
	// kept is set if the link keeps the subject here as it is on the source. It leaves alone one that is complete without
	// it and belongs to none of its topics, because that may be the original.
	kept    bool
	missing []*version // as they are to be here
	deleted []*version // those that are to be soft-deleted here
	problem string
}

// A plan is the difference between the registries.
type plan struct {
	naming
	source, here *catalog
	subjects     []*subject
	left         []linkapi.Held // selected, but not the link's to copy
}

func (f *Follower) plan(ctx context.Context, n naming, source, here schemalist.Index) (p *plan, err error) {
	if err := f.checkIdentities(ctx); err != nil {
		return nil, err
	}
	p = &plan{naming: n}
	if p.source, err = f.source.readCatalog(ctx, source); err != nil {
		return nil, err
	}
	if p.here, err = f.target.readCatalog(ctx, here); err != nil {
		return nil, err
	}
	for _, name := range f.choose(p) {
		s := &subject{source: name, name: p.rename(name)}
		if err := f.compare(ctx, p, s); isAboutSubject(err) {
			s.problem = err.Error()
		} else if err != nil {
			return nil, err
		}
		p.subjects = append(p.subjects, s)
	}
	return p, nil
}

// checkIdentities keeps the link from making the source's own subjects read-only.
func (f *Follower) checkIdentities(ctx context.Context) error {
	sourceCluster, sourceGroup := f.source.lister().Identity(ctx)
	cluster, group := f.target.lister().Identity(ctx)
	switch {
	case cluster != "" && cluster == sourceCluster && group == sourceGroup:
		return errSameRegistry
	case cluster == f.pair.SourceCluster && sourceCluster == f.pair.Image().ClusterID():
		return errSwapped
	}
	return nil
}

// choose returns the source's names of the subjects that follow, sorted.
func (f *Follower) choose(p *plan) []string {
	chosen := make(map[string]bool)
	var add func(name string)
	add = func(name string) {
		if chosen[name] || p.isOwn(name) || p.source.subjects[name] == nil {
			return
		}
		chosen[name] = true
		for _, v := range p.source.subjects[name] {
			for _, ref := range v.References {
				add(schema.Qualify(contextOf(name), ref.Subject))
			}
		}
	}
	var left []string
	for name := range p.source.subjects {
		topic := topicOf(name)
		_, linked := p.copied[topic]
		// Such a subject may get another name yet, or have come from here with a prefix.
		unsettled := topic != "" && f.pair.Spec.TargetName(topic) != topic && f.topics.MatchTopic(topic)
		switch {
		case !f.subjects.Match(name) || strings.HasSuffix(name, reservation):
		case !linked && (unsettled || p.isOwn(name)):
			left = append(left, name)
		default:
			add(name)
		}
	}
	slices.Sort(left)
	for _, name := range slices.DeleteFunc(left, func(name string) bool { return chosen[name] }) {
		p.left = append(p.left, linkapi.Held{Name: "subject " + name, Cause: "the link does not copy the topic that it is named after", Expected: true})
	}
	return slices.Sorted(maps.Keys(chosen))
}

// translate returns a version of the source as it is to be here.
func (p *plan) translate(v *version) *version {
	out := *v
	out.Subject = p.rename(v.Subject)
	out.References = slices.Clone(v.References)
	for i := range out.References {
		out.References[i].Subject = p.rename(out.References[i].Subject)
	}
	return &out
}

// compare fills in s. An error means that it could not.
func (f *Follower) compare(ctx context.Context, p *plan, s *subject) error {
	var missing, revived, deleted []*version
	for _, original := range p.source.subjects[s.source] {
		v := p.translate(original)
		var err error
		if s.problem, err = f.conflict(ctx, p, v); s.problem != "" || err != nil {
			return err
		}
		old := p.here.versions[keyOf(v)]
		if old == nil {
			missing = append(missing, v)
		} else if old.IsDeleted() && !v.IsDeleted() {
			revived = append(revived, v)
		}
		if v.IsDeleted() && (old == nil || !old.IsDeleted()) {
			deleted = append(deleted, v)
		}
	}
	_, noted := f.pair.Notes()[notePrefix+s.name]
	if !noted && !p.copied[topicOf(s.source)] && len(missing) == 0 {
		return nil
	}
	for _, old := range p.here.subjects[s.name] {
		switch {
		case old.IsDeleted() || p.source.versions[versionKey{subject: s.source, number: old.Number}] != nil:
		case noted:
			deleted = append(deleted, old) // the source has deleted it permanently
		default:
			s.problem = fmt.Sprintf("it has version %d here, which the source lacks; delete that version, or exclude the subject", old.Number)
			return nil
		}
	}
	s.kept = true
	s.missing = append(missing, revived...)
	s.deleted = deleted
	return nil
}

// conflict returns why a version cannot be here, or "".
func (f *Follower) conflict(ctx context.Context, p *plan, v *version) (string, error) {
	if old := p.here.versions[keyOf(v)]; old != nil && old.ID != v.ID {
		return fmt.Sprintf("its version %d has the id %d here and %d on the source; exclude the subject, or delete that version here permanently "+
			"once no record needs it, including those that a reversal has saved",
			v.Number, old.ID, v.ID), nil
	}
	holder := p.here.ids[idKey{context: contextOf(v.Subject), id: v.ID}]
	if holder == nil || holder.Equal(&v.Content) {
		return "", nil
	}
	var found version // the registry knows which differences of the text matter
	err := f.target.do(ctx, http.MethodPost, schemalist.SubjectPath(holder.Subject)+"?deleted=true", v.Content, &found)
	if err == nil && found.ID == v.ID || err != nil && !isAboutSubject(err) {
		return "", err
	}
	return fmt.Sprintf("the id %d of its version %d means another schema here, that of subject %s, so its records would be misread; "+
		"give the link a registry that has not used the source's ids", v.ID, v.Number, holder.Subject), nil
}
