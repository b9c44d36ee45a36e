package schemalist

import (
	"bytes"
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
	// listedMax bounds the subjects or versions of a registry, which are kept in memory.
	listedMax = 500_000
)

// Content is what an id stands for.
type Content struct {
	Type       string             `json:"schemaType,omitempty"`
	Text       string             `json:"schema"`
	References []schema.Reference `json:"references,omitempty"`
	Metadata   json.RawMessage    `json:"metadata,omitempty"`
	RuleSet    json.RawMessage    `json:"ruleSet,omitempty"`
}

// A Version is one of a subject.
type Version struct {
	Content
	Subject string `json:"subject"`
	Number  int    `json:"version"`
	ID      int    `json:"id"`
	Deleted *bool  `json:"deleted"` // nil if the registry does not say
}

// IsDeleted reports whether the version is soft-deleted.
func (v *Version) IsDeleted() bool { return v.Deleted != nil && *v.Deleted }

// Equal reports whether both have the same spelling.
func (c *Content) Equal(other *Content) bool {
	const avro = string(schema.Avro)
	return cmp.Or(c.Type, avro) == cmp.Or(other.Type, avro) && c.Text == other.Text && slices.Equal(c.References, other.References) &&
		bytes.Equal(c.Metadata, other.Metadata) && bytes.Equal(c.RuleSet, other.RuleSet)
}

type versionKey struct {
	subject string
	number  int
}

// A Registry is the access to one. Get decodes the response to a path into result.
type Registry struct {
	Name       string // in messages
	Get        func(ctx context.Context, path string, result any) error
	IsNotFound func(error) bool
}

// list reads pages until one has nothing new. A registry may shorten them, or ignore their bounds.
func list[T any, K comparable](ctx context.Context, r Registry, path string, key func(T) K) (map[K]T, error) {
	all := make(map[K]T)
	for offset := 0; len(all) <= listedMax; {
		var page []T
		if err := r.Get(ctx, fmt.Sprintf("%s&offset=%d&limit=%d", path, offset, pageLength), &page); err != nil {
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
	return nil, fmt.Errorf("%s has more than the %d versions that can be listed", r.Name, listedMax)
}

// An Index is the names of a registry's subjects.
type Index struct {
	query     string // selects all contexts
	all, live []string
}

// ReadIndex lists the subjects of all contexts.
func (r Registry) ReadIndex(ctx context.Context) (x Index, err error) {
	var contexts []string
	if err := r.Get(ctx, "/contexts", &contexts); err != nil && !r.IsNotFound(err) {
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

// ReadVersions returns all versions, with the soft-deleted ones. Those of a subject are in ascending order.
func (r Registry) ReadVersions(ctx context.Context, x Index) ([]*Version, error) {
	all, err := r.listVersions(ctx, x)
	if err != nil && !r.IsNotFound(err) {
		return nil, err
	}
	var versions []*Version
	listed := make(map[string]bool)
	for _, v := range slices.SortedFunc(maps.Values(all), func(a, b Version) int { return cmp.Compare(a.Number, b.Number) }) {
		versions = append(versions, &v)
		listed[v.Subject] = true
	}
	for _, subject := range x.all {
		if listed[subject] {
			continue
		}
		more, err := r.readSubject(ctx, subject)
		if err != nil && !r.IsNotFound(err) {
			return nil, err
		}
		versions = append(versions, more...)
	}
	return versions, nil
}

// listVersions asks for the live versions last, so that a new one does not look deleted.
func (r Registry) listVersions(ctx context.Context, x Index) (map[versionKey]Version, error) {
	key := func(v Version) versionKey { return versionKey{subject: v.Subject, number: v.Number} }
	all, err := list(ctx, r, "/schemas?deleted=true"+x.query, key)
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Values(all)), func(v Version) bool { return v.Deleted == nil }) {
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
func (r Registry) readSubject(ctx context.Context, subject string) (versions []*Version, _ error) {
	var all, live []int
	if err := r.Get(ctx, SubjectPath(subject)+"/versions?deleted=true", &all); err != nil {
		return versions, err
	}
	if err := r.Get(ctx, SubjectPath(subject)+"/versions", &live); err != nil && !r.IsNotFound(err) {
		return versions, err
	}
	slices.Sort(all)
	for _, number := range all {
		v := new(Version)
		if err := r.Get(ctx, VersionPath(subject, number)+"?deleted=true", v); err != nil {
			return versions, err
		}
		v.Subject = subject
		v.Deleted = new(!slices.Contains(live, number))
		versions = append(versions, v)
	}
	return versions, nil
}

// SubjectPath returns the path of a subject in the API.
func SubjectPath(subject string) string { return "/subjects/" + url.PathEscape(subject) }

// VersionPath returns the path of a version in the API.
func VersionPath(subject string, number int) string {
	return fmt.Sprintf("%s/versions/%d", SubjectPath(subject), number)
}

// Identity returns the ids of the registry's Kafka cluster and of its group there, or "" if it does not tell.
func (r Registry) Identity(ctx context.Context) (cluster, group string) {
	var d struct {
		Scope struct{ Clusters map[string]string }
	}
	_ = r.Get(ctx, "/v1/metadata/id", &d) // the next request reports a registry that is down
	return d.Scope.Clusters["kafka-cluster"], d.Scope.Clusters["schema-registry-cluster"]
}
