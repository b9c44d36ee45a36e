package api

import (
	"bytes"
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/moldau/moldau/internal/client/httpserver"
)

const description = "Requests reach the brokers with the caller's identity, so ACLs decide what they may do. " +
	"An unknown number is null. A list's warnings say what could not be read."

// humaConfig describes the API as a whole.
func humaConfig(version string) huma.Config {
	cfg := httpserver.APIConfig("Moldau", version)
	cfg.OpenAPIPath = "" // huma's own handlers fill their caches without a lock
	cfg.Info.Description = description
	cfg.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"basic":  {Type: "http", Scheme: "basic", Description: "A user of the cluster."},
		"bearer": {Type: "http", Scheme: "bearer", Description: "A token that the brokers accept with OAUTHBEARER."},
	}
	cfg.Security = []map[string][]string{{"basic": {}}, {"bearer": {}}, {}} // the last is a cluster without logins
	cfg.Formats = map[string]huma.Format{"application/json": {Marshal: huma.DefaultJSONFormat.Marshal, Unmarshal: unmarshalBody}}
	corrected := map[string]bool{}
	cfg.OnAddOperation = append(cfg.OnAddOperation, func(doc *huma.OpenAPI, _ *huma.Operation) {
		for name, schema := range doc.Components.Schemas.Map() {
			if t := doc.Components.Schemas.TypeFromRef("#/components/schemas/" + name); t != nil && !corrected[name] {
				correctNulls(schema, t)
				corrected[name] = true
			}
		}
	})
	return cfg
}

func unmarshalBody(data []byte, v any) error { return json.Unmarshal(withoutBOM(data), v) }

// withoutBOM removes the byte order mark that some editors put before a file's JSON.
func withoutBOM(data []byte) []byte { return bytes.TrimPrefix(data, []byte("\ufeff")) }

// correctNulls makes the schema of a struct say where null occurs. huma allows it for every slice,
// and for no pointer to a struct. Here a slice is null only if it has the tag nullable:"true".
func correctNulls(schema *huma.Schema, t reflect.Type) {
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if property := schema.Properties[name]; property != nil && !strings.Contains(options, "omit") {
			schema.Properties[name] = withNulls(property, f.Type, f.Tag.Get("nullable") == "true")
		} else if property != nil && property.Type == huma.TypeArray {
			property.Nullable = false
		}
	}
}

func withNulls(s *huma.Schema, t reflect.Type, nullable bool) *huma.Schema {
	switch {
	case t.Kind() == reflect.Pointer && s.Ref != "":
		// huma's validator ignores the type null, but not the enum.
		null := &huma.Schema{Type: "null", Enum: []any{nil}}
		return &huma.Schema{Description: s.Description, AnyOf: []*huma.Schema{{Ref: s.Ref}, null}}
	case t.Kind() == reflect.Slice && s.Items != nil:
		s.Nullable, s.Items = nullable, withNulls(s.Items, t.Elem(), false)
	case t.Kind() == reflect.Map:
		if values, ok := s.AdditionalProperties.(*huma.Schema); ok {
			s.AdditionalProperties = withNulls(values, t.Elem(), false)
		}
	}
	return s
}

// documentHandler serves the document as it is at the first request, when all operations are registered.
func (a *API) documentHandler() http.HandlerFunc {
	document := sync.OnceValues(func() ([]byte, error) { return json.Marshal(a.huma.OpenAPI()) })
	return func(w http.ResponseWriter, _ *http.Request) {
		text, err := document()
		if err != nil {
			httpserver.WriteError(w, http.StatusInternalServerError, err.Error())
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(text) // fails only if the client has gone
	}
}
