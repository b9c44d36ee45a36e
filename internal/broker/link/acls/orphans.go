package acls

import (
	"context"
	"maps"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// keepOrphansClosed drops the changes that would open a copy whose topic the source no longer has. Rules for that name
// are about another topic now. It must follow the reading of the rules.
func (f *Follower) keepOrphansClosed(ctx context.Context, img *metadata.Image, c *changes) error {
	copies := make(map[string]*metadata.Topic) // by the source's name
	for _, r := range slices.Concat(c.add, c.remove) {
		if t, ok := img.Topic(r.Name); ok && r.Resource == acl.Topic && t.Link.ReadOnly() {
			copies[t.Link.SourceName] = t
		}
	}
	if len(copies) == 0 {
		return nil
	}
	_, sources, err := f.pair.Locate(ctx, slices.Collect(maps.Keys(copies)))
	if err != nil {
		return err
	}
	orphans := make(map[string]bool)
	for _, source := range sources {
		if t := copies[source.Name]; t != nil {
			orphans[t.Name] = source.Err != nil || !t.Link.SourceID.IsZero() && source.ID != t.Link.SourceID
		}
	}
	orphaned := func(r acl.Rule) bool { return r.Resource == acl.Topic && orphans[r.Name] }
	c.add = slices.DeleteFunc(c.add, func(r acl.Rule) bool { return orphaned(r) && r.Permission == acl.Allow })
	c.remove = slices.DeleteFunc(c.remove, func(r acl.Rule) bool {
		return orphaned(r) && (r.Permission == acl.Deny || f.pair.Authorizer.AllowUnprotected)
	})
	return nil
}
