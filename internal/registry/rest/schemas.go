package rest

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/avroschema"
	"github.com/moldau/moldau/internal/schema/protoschema"
)

// A document is a schema as every route returns it.
type document struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int    `json:"id"`
	GUID    string `json:"guid"`
	state.Content
	Tags      []state.Tags `json:"schemaTags,omitempty"`
	Timestamp int64        `json:"ts,omitempty"`
	Deleted   bool         `json:"deleted"`
	MaxID     int          `json:"maxId,omitempty"`
	Aliases   []string     `json:"aliases,omitempty"`
}

func documentOf(v *state.Version) document {
	return document{Subject: v.Subject, Version: v.Number, ID: v.ID, GUID: v.GUID.String(), Content: v.Content, Timestamp: v.Timestamp, Deleted: v.Deleted}
}

// render returns a version in the form that the parameters format, referenceFormat and findTags ask for.
// The format of another type of schema leaves it as it is, because a client asks before it knows the type.
func (r *request) render(v *state.Version) (d document, err error) {
	d = documentOf(v)
	if r.query.Get("findTags") != "" {
		if d.Tags, err = r.state.FindTags(&v.Content, r.query["findTags"]); err != nil {
			return d, err
		}
	}
	if strings.EqualFold(r.query.Get("referenceFormat"), "qualified") {
		d.References = state.Qualified(v.Context(), v.References)
	}
	format := strings.ToLower(r.query.Get("format"))
	if !(format == "serialized" && v.Format() == schema.Protobuf || format == "resolved" && v.Format() == schema.Avro) {
		return d, nil
	}
	parsed, err := r.state.Parse(v, r.allowSeeing)
	switch parsed := parsed.(type) {
	case *protoschema.Schema:
		d.Text = parsed.Serialized()
	case *avroschema.Schema:
		d.Text = parsed.Resolved()
	}
	return d, err
}

// textOnly makes a route return just the text of its schema.
func textOnly(get func(*request) (any, error)) func(*request) (any, error) {
	return func(r *request) (any, error) {
		result, err := get(r)
		if err != nil {
			return nil, err
		}
		return response{http.StatusOK, []byte(result.(document).Text)}, nil
	}
}

// holders returns the versions with the path's id that the caller may see.
func (r *request) holders() ([]*state.Version, error) {
	id, err := strconv.ParseInt(r.params["id"], 10, 32)
	if err != nil {
		return nil, state.SchemaNotFound.Errorf("Schema %q not found; an id is a number", r.params["id"])
	}
	versions, err := r.state.ByID(int(id), r.state.Resolve(r.qualify(r.query.Get("subject"))))
	if err != nil {
		return nil, err
	}
	return r.someVisible(versions)
}

func (r *request) getByID() (any, error) {
	versions, err := r.holders()
	if err != nil {
		return nil, err
	}
	d, err := r.render(versions[0])
	if r.flag("fetchMaxId") {
		d.MaxID = r.state.MaxID(versions[0].Context())
	}
	return d, err
}

func (r *request) listSubjectsOfID() (any, error) {
	versions, err := r.holders()
	if err != nil {
		return nil, err
	}
	return page(r, subjectsOf(state.Live(versions, r.flag("deleted"))))
}

// subjectsOf needs the versions of each subject to be adjacent.
func subjectsOf(versions []*state.Version) []string {
	return slices.Compact(each(versions, func(v *state.Version) string { return v.Subject }))
}

func (r *request) listVersionsOfID() (any, error) {
	versions, err := r.holders()
	if err != nil {
		return nil, err
	}
	return page(r, each(state.Live(versions, r.flag("deleted")), func(v *state.Version) map[string]any {
		return map[string]any{"subject": v.Subject, "version": v.Number}
	}))
}

func (r *request) withGUID() []*state.Version {
	if guid, ok := state.ParseGUID(r.params["guid"]); ok {
		return r.state.ByGUID(guid)
	}
	return nil
}

func (r *request) getByGUID() (any, error) {
	versions := r.withGUID()
	if len(versions) == 0 {
		return nil, state.SchemaNotFound.Errorf("Schema %s not found", r.params["guid"])
	}
	versions, err := r.someVisible(versions)
	if err != nil {
		return nil, err
	}
	d, err := r.render(versions[0])
	// Without a subject, a client could not tell which context the references are in.
	d.Subject, d.Version, d.References = "", 0, state.Qualified(versions[0].Context(), d.References)
	return d, err
}

func (r *request) listIDsOfGUID() (any, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int    `json:"id"`
	}
	versions, err := r.visible(r.withGUID())
	return slices.Compact(each(versions, func(v *state.Version) contextID { return contextID{v.Context(), v.ID} })), err
}

func (r *request) listSchemas() (any, error) {
	prefix := r.qualify(r.query.Get("subjectPrefix"))
	versions := r.state.WithPrefix(prefix)
	var aliases map[string][]string
	if r.flag("aliases") {
		aliases = r.state.Aliases(prefix)
	}
	for _, target := range slices.Sorted(maps.Keys(aliases)) {
		if more, _ := r.state.Versions(target, true); !state.HasPrefix(target, prefix) {
			versions = append(versions, more...)
		}
	}
	versions = state.Live(versions, r.flag("deleted"))
	if r.flag("latestOnly") {
		slices.Reverse(versions)
		versions = slices.CompactFunc(versions, func(a, b *state.Version) bool { return a.Subject == b.Subject })
		slices.Reverse(versions)
	}
	if ruleType := r.query.Get("ruleType"); ruleType != "" {
		versions = state.Filter(versions, func(v *state.Version) bool { return v.RuleSet.HasType(ruleType) })
	}
	versions, err := r.visible(versions)
	if err == nil {
		versions, err = page(r, versions)
	}
	return each(versions, func(v *state.Version) document {
		d := documentOf(v)
		d.Aliases = slices.DeleteFunc(slices.Clone(aliases[v.Subject]), func(alias string) bool { return r.allowSeeing(alias) != nil })
		return d
	}), err
}
