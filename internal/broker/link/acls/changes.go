package acls

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// rulesPerCommit keeps a request to the controller below a few megabytes.
const rulesPerCommit = 250

// changes is what a round has to commit.
type changes struct {
	add, remove []acl.Rule
	origins     map[acl.Rule]string
	// notes has those that change while their rule does not.
	notes map[string]*string
}

// compare returns what makes the link's rules in img the wanted ones.
func (f *Follower) compare(img *metadata.Image, wanted map[acl.Rule]string) changes {
	c := changes{origins: wanted, notes: make(map[string]*string)}
	notes := img.Config(metadata.LinkNotes(f.pair.Name))
	used := make(map[string]bool)
	for r, origins := range wanted {
		name := linkapi.ACLNote(r)
		used[name] = true
		if noted, ours := notes[name]; !img.ACLs().Has(r) {
			c.add = append(c.add, r)
		} else if ours && noted != origins {
			c.notes[name] = &origins
		}
	}
	for r := range img.ACLs().All() {
		if _, stays := wanted[r]; stays || f.released(img, r) {
			continue
		}
		if name := linkapi.ACLNote(r); notes[name] != "" {
			used[name] = true
			c.remove = append(c.remove, r)
		}
	}
	for name := range notes {
		if strings.HasPrefix(name, linkapi.ACLNotePrefix) && !used[name] {
			c.notes[name] = nil
		}
	}
	return c
}

// released reports whether a rule is about a topic that the link has made writable.
func (f *Follower) released(img *metadata.Image, r acl.Rule) bool {
	t, ok := img.Topic(r.Name)
	return r.Resource == acl.Topic && ok && t.Link != nil && t.Link.Link == f.pair.Name && !t.Link.ReadOnly()
}

// apply commits in an order that never allows what both the old and the new rules deny, wherever it is interrupted.
// With allowEveryone, a resource must not be left without rules either, so revocations then wait for the additions.
func (f *Follower) apply(ctx context.Context, c changes) error {
	type step struct {
		remove bool
		deny   bool
	}
	steps := []step{{remove: true}, {deny: true}, {}, {remove: true, deny: true}}
	if f.pair.Authorizer.AllowUnprotected {
		steps = []step{{deny: true}, {}, {remove: true}, {remove: true, deny: true}}
	}
	for _, s := range steps {
		rules := c.add
		if s.remove {
			rules = c.remove
		}
		rules = slices.DeleteFunc(slices.Clone(rules), func(r acl.Rule) bool { return (r.Permission == acl.Deny) != s.deny })
		for chunk := range slices.Chunk(rules, rulesPerCommit) {
			if err := f.commit(ctx, chunk, s.remove, c.origins); err != nil {
				return fmt.Errorf("the ACLs here cannot be changed: %w", err)
			}
		}
	}
	if err := f.pair.SetNotes(ctx, c.notes); err != nil || len(c.add)+len(c.remove) == 0 {
		return err
	}
	return f.pair.CatchUp(ctx)
}

func (f *Follower) commit(ctx context.Context, rules []acl.Rule, remove bool, origins map[acl.Rule]string) error {
	var recs []metadata.Record
	for _, r := range rules {
		note := &metadata.ConfigRecord{Resource: metadata.LinkNotes(f.pair.Name), Name: linkapi.ACLNote(r)}
		if !remove {
			note.Value = new(origins[r])
		}
		recs = append(recs, note, &metadata.ACLRecord{Rule: r, Remove: remove})
	}
	if err := f.pair.Controller.CommitLinkACLs(ctx, recs); err != nil {
		return err
	}
	message := "a link has created an ACL"
	if remove {
		message = "a link has removed an ACL"
	}
	for _, r := range rules {
		f.pair.Logger.Info(message, "acl", r.String())
	}
	return nil
}
