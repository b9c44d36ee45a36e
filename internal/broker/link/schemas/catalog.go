package schemas

import (
	"context"
	"fmt"
	"net/url"

	"github.com/moldau/moldau/internal/client/schemalist"
	"github.com/moldau/moldau/internal/schema"
)

type version = schemalist.Version

func keyOf(v *version) versionKey { return versionKey{subject: v.Subject, number: v.Number} }

type versionKey struct {
	subject string
	number  int
}

type idKey struct {
	context string
	id      int
}

func contextOf(subject string) string {
	context, _ := schema.SplitSubject(subject)
	return context
}

// A catalog is all versions of a registry, with the soft-deleted ones.
type catalog struct {
	subjects map[string][]*version // by ascending number, as listed
	versions map[versionKey]*version
	ids      map[idKey]*version
	highest  map[string]*version // by context, that with the highest id
}

func (c *catalog) add(v *version) {
	context := contextOf(v.Subject)
	c.subjects[v.Subject] = append(c.subjects[v.Subject], v)
	c.versions[keyOf(v)] = v
	c.ids[idKey{context: context, id: v.ID}] = v
	if top := c.highest[context]; top == nil || v.ID > top.ID {
		c.highest[context] = v
	}
}

func (r *registry) lister() schemalist.Registry {
	return schemalist.Registry{Name: r.name, Get: r.get, IsNotFound: isNotFound}
}

func (r *registry) readCatalog(ctx context.Context, x schemalist.Index) (*catalog, error) {
	versions, err := r.lister().ReadVersions(ctx, x)
	if err != nil {
		return nil, err
	}
	c := &catalog{subjects: map[string][]*version{}, versions: map[versionKey]*version{}, ids: map[idKey]*version{}, highest: map[string]*version{}}
	for _, v := range versions {
		c.add(v)
	}
	return c, nil
}

// lastID returns the highest id that the context of a version has used, or 0 if the registry does not tell.
func (r *registry) lastID(ctx context.Context, v *version) int {
	var d struct{ MaxID int }
	_ = r.get(ctx, fmt.Sprintf("/schemas/ids/%d?fetchMaxId=true&subject=%s", v.ID, url.QueryEscape(v.Subject)), &d)
	return d.MaxID
}
