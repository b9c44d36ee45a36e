package acls

import (
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// leftovers returns this cluster's own rules that the source of a reversed link lacks. They had followed to it, so they
// were probably revoked there since. The link does not remove them, because they may be newer, or cover other topics.
// source includes the rules that have come from here.
func (f *Follower) leftovers(img *metadata.Image, source []sourceRule) (held []linkapi.Held) {
	var reversed []*metadata.Topic
	for t := range img.LinkedTopics(f.pair.Name) {
		if t.Link.ReadOnly() && t.Link.Partition(0).CutEpoch != 0 {
			reversed = append(reversed, t)
		}
	}
	if len(reversed) == 0 {
		return nil
	}
	grants := make(map[acl.Rule][]acl.Rule)
	for _, r := range source {
		grants[grantOf(r.Rule)] = append(grants[grantOf(r.Rule)], r.Rule)
	}
	notes := img.Config(metadata.LinkNotes(f.pair.Name))
	for r := range img.ACLs().All() {
		if f.principals.Match(r.Principal) && notes[linkapi.ACLNote(r)] == "" && lacks(grants[grantOf(r)], r, reversed) {
			held = append(held, linkapi.Held{Name: "the ACL " + r.String(),
				Cause: "only this cluster has it, so it may have been revoked on the source, but it applies here; remove it here, or create it there"})
		}
	}
	return held
}

// grantOf returns what a rule says, without the names that it says it about.
func grantOf(r acl.Rule) acl.Rule {
	r.Pattern = acl.Literal
	r.Name = ""
	return r
}

// lacks reports whether the source's rules with the same grant fall short of r.
func lacks(same []acl.Rule, r acl.Rule, reversed []*metadata.Topic) bool {
	switch r.Resource {
	case acl.Group, acl.TransactionalID:
		return !slices.Contains(same, r)
	case acl.Topic:
		return slices.ContainsFunc(reversed, func(t *metadata.Topic) bool {
			return covers(r, t.Name) && !slices.ContainsFunc(same, func(s acl.Rule) bool { return covers(s, t.Link.SourceName) })
		})
	}
	return false
}
