package rest

import (
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

type kind int

const (
	reads  kind = iota // from the state at hand
	checks             // from a state that has caught up, because a verdict on an old one misleads
	writes
)

type route struct {
	method   string
	segments []string // a parameter is {name}
	kind     kind
	run      func(*request) (any, error)
}

func routes() (all []route) {
	add := func(pattern string, k kind, run func(*request) (any, error)) {
		method, path, _ := strings.Cut(pattern, " ")
		all = append(all, route{method, strings.FieldsFunc(path, func(c rune) bool { return c == '/' }), k, run})
	}
	add("GET /schemas/ids/{id}", reads, (*request).getByID)
	add("GET /schemas/ids/{id}/schema", reads, textOnly((*request).getByID))
	add("GET /schemas/ids/{id}/subjects", checks, (*request).listSubjectsOfID)
	add("GET /schemas/ids/{id}/versions", checks, (*request).listVersionsOfID)
	add("GET /schemas/guids/{guid}", reads, (*request).getByGUID)
	add("GET /schemas/guids/{guid}/ids", checks, (*request).listIDsOfGUID)
	add("GET /schemas/types", reads, constant([]schema.Format{schema.JSON, schema.Protobuf, schema.Avro}))
	add("GET /schemas", reads, (*request).listSchemas)
	add("GET /subjects", reads, (*request).listSubjects)
	add("POST /subjects/{subject}", reads, (*request).lookUp)
	add("DELETE /subjects/{subject}", writes, (*request).deleteSubject)
	add("GET /subjects/{subject}/metadata", reads, (*request).getByMetadata)
	add("GET /subjects/{subject}/versions", reads, (*request).listVersions)
	add("POST /subjects/{subject}/versions", writes, (*request).register)
	add("GET /subjects/{subject}/versions/{version}", reads, (*request).getVersion)
	add("DELETE /subjects/{subject}/versions/{version}", writes, (*request).deleteVersion)
	add("GET /subjects/{subject}/versions/{version}/schema", reads, textOnly((*request).getVersion))
	add("GET /subjects/{subject}/versions/{version}/referencedby", reads, (*request).listReferrers)
	add("POST /subjects/{subject}/versions/{version}/tags", writes, (*request).retag)
	add("POST /compatibility/subjects/{subject}/versions", checks, (*request).check)
	add("POST /compatibility/subjects/{subject}/versions/{version}", checks, (*request).check)
	for _, scope := range []string{"", "/{subject}"} {
		add("GET /config"+scope, reads, (*request).getConfig)
		add("PUT /config"+scope, writes, (*request).setConfig)
		add("DELETE /config"+scope, writes, (*request).deleteConfig)
		add("GET /mode"+scope, reads, (*request).getMode)
		add("PUT /mode"+scope, writes, (*request).setMode)
		add("DELETE /mode"+scope, writes, (*request).deleteMode)
	}
	add("GET /settings", checks, (*request).listSettings)
	add("GET /contexts", reads, (*request).listContexts)
	add("DELETE /contexts/{context}", writes, (*request).deleteContext)
	add("GET /", reads, constant(struct{}{}))
	add("POST /", reads, constant(struct{}{}))
	add("GET /v1/metadata/id", reads, (*request).getClusterID)
	add("GET /v1/metadata/version", reads, (*request).getServerVersion)
	add("GET /v1/metadata/deployment", reads, constant(map[string][]string{"attributes": {}}))
	return all
}

func (r route) match(segments []string) (params map[string]string, ok bool) {
	if len(segments) != len(r.segments) {
		return nil, false
	}
	params = map[string]string{}
	for i, want := range r.segments {
		if want[0] == '{' {
			params[want[1:len(want)-1]] = segments[i]
		} else if want != segments[i] {
			return nil, false
		}
	}
	return params, true
}

func constant(result any) func(*request) (any, error) {
	return func(*request) (any, error) { return result, nil }
}

func (r *request) getClusterID() (any, error) {
	id, err := r.api.ClusterID(r.ctx)
	clusters := map[string]string{"kafka-cluster": id, "schema-registry-cluster": r.api.Group}
	return map[string]any{"id": "", "scope": map[string]any{"path": []string{}, "clusters": clusters}}, err
}

func (r *request) getServerVersion() (any, error) {
	return map[string]string{"version": r.api.Version, "commitId": "moldau"}, nil
}
