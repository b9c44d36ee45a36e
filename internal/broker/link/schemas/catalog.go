package schemas

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"

	"github.com/moldau/moldau/internal/schema"
)

const (
	pageLength = 1000
	// listedMax bounds the subjects or versions of a registry, which a round keeps in memory.
	listedMax = 500_000
)

// content is what an id stands for.
type content struct {
	Type       string             `json:"schemaType,omitempty"`
	Text       string             `json:"schema"`
	References []schema.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage    `json:"metadata,omitempty"`
	RuleSet    json.RawMessage    `json:"ruleSet,omitempty"`
}

// A version is one of a subject.
type version struct {
	content
	Subject string `json:"subject"`
	Number  int    `json:"version"`
	ID      int    `json:"id"`
	Deleted *bool  `json:"deleted"` // nil if the registry does not say
}

func (v *version) deleted() bool { return v.Deleted != nil && *v.Deleted }

func (v *version) key() versionKey { return versionKey{subject: v.Subject, number: v.Number} }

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
	c.versions[v.key()] = v
	c.ids[idKey{context: context, id: v.ID}] = v
	if top := c.highest[context]; top == nil || v.ID > top.ID {
		c.highest[context] = v
	}
}

// list reads pages until one has nothing new. A registry may shorten them, or ignore their bounds.
func list[T any, K comparable](ctx context.Context, r *registry, path string, key func(T) K) (map[K]T, error) {
	all := make(map[K]T)
	for offset := 0; len(all) <= listedMax; {
		var page []T
		if err := r.get(ctx, fmt.Sprintf("%s&offset=%d&limit=%d", path, offset, pageLength), &page); err != nil {
			return nil, err
		}
		before := len(all)
		for _, item := range page {
			all[key(item)] = item
		}
		if len(all) == before || len(page) > pageLength {
			return all, nil
		}
		offset += len(page)
	}
	return nil, fmt.Errorf("%s has more than the %d versions that a link can follow", r.name, listedMax)
}

// An index is the names of a registry's subjects.
type index struct {
	query     string // selects all contexts
	all, live []string
}

func (r *registry) readIndex(ctx context.Context) (x index, err error) {
	var contexts []string
	if err := r.get(ctx, "/contexts", &contexts); err != nil && !isNotFound(err) {
		return x, err
	}
	if slices.ContainsFunc(contexts, func(c string) bool { return c != schema.DefaultContext }) {
		x.query = "&subjectPrefix=" + url.QueryEscape(":*:")
	}
	names := func(deleted bool) ([]string, error) {
		listed, err := list(ctx, r, fmt.Sprintf("/subjects?deleted=%t%s", deleted, x.query), func(name string) string { return name })
		return slices.Sorted(maps.Keys(listed)), err
	}
	if x.all, err = names(true); err == nil {
		x.live, err = names(false)
	}
	return x, err
}

func (r *registry) readCatalog(ctx context.Context, x index) (*catalog, error) {
	all, err := r.listVersions(ctx, x)
	if err != nil && !isNotFound(err) {
		return nil, err
	}
	c := &catalog{subjects: map[string][]*version{}, versions: map[versionKey]*version{}, ids: map[idKey]*version{}, highest: map[string]*version{}}
	for _, v := range slices.SortedFunc(maps.Values(all), func(a, b version) int { return cmp.Compare(a.Number, b.Number) }) {
		c.add(&v)
	}
	for _, subject := range x.all {
		if c.subjects[subject] != nil {
			continue
		}
		if err := r.readSubject(ctx, subject, c); err != nil && !isNotFound(err) {
			return nil, err
		}
	}
	return c, nil
}

// listVersions asks for the live versions last, so that a new one does not look deleted.
func (r *registry) listVersions(ctx context.Context, x index) (map[versionKey]version, error) {
	key := func(v version) versionKey { return v.key() }
	all, err := list(ctx, r, "/schemas?deleted=true"+x.query, key)
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Values(all)), func(v version) bool { return v.Deleted == nil }) {
		return all, err
	}
	live, err := list(ctx, r, "/schemas?deleted=false"+x.query, key)
	if err != nil {
		return nil, err
	}
	for k, v := range all {
		_, isLive := live[k]
		v.Deleted = new(!isLive)
		all[k] = v
	}
	return all, nil
}

// readSubject is for registries that do not list their schemas.
func (r *registry) readSubject(ctx context.Context, subject string, c *catalog) error {
	var all, live []int
	if err := r.get(ctx, subjectPath(subject)+"/versions?deleted=true", &all); err != nil {
		return err
	}
	if err := r.get(ctx, subjectPath(subject)+"/versions", &live); err != nil && !isNotFound(err) {
		return err
	}
	slices.Sort(all)
	for _, number := range all {
		v := new(version)
		if err := r.get(ctx, versionPath(subject, number)+"?deleted=true", v); err != nil {
			return err
		}
		v.Subject = subject
		v.Deleted = new(!slices.Contains(live, number))
		c.add(v)
	}
	return nil
}

// lastID returns the highest id that the context of a version has used, or 0 if the registry does not tell.
func (r *registry) lastID(ctx context.Context, v *version) int {
	var d struct{ MaxID int }
	_ = r.get(ctx, fmt.Sprintf("/schemas/ids/%d?fetchMaxId=true&subject=%s", v.ID, url.QueryEscape(v.Subject)), &d)
	return d.MaxID
}
