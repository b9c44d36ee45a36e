package jsonschema

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

// The validator needs an absolute URL for every document. Nothing can fetch this scheme.
const (
	baseURL    = "schema://registry/"
	rootURL    = baseURL + "$root"
	negatedURL = baseURL + "$negated"
)

// subschemasMax bounds the objects and booleans in a schema and the imports that it uses, each of
// which could be a subschema. The validator's compiler takes quadratic time in their number.
const subschemasMax = 20_000

var errNotImported = errors.New("not imported")

// A loader is the validator's only source of documents, besides the meta-schemas that it embeds.
type loader struct {
	imports    []schema.Import
	urls       map[string]string // of the imports, by name
	ids        map[string]int    // indexes of imports by their own $id; filled on demand
	subschemas int
}

func newLoader(imports []schema.Import) *loader {
	l := &loader{imports: imports, urls: map[string]string{}}
	for _, im := range imports {
		name := strings.TrimSuffix(im.Name, "#")
		if u, err := url.Parse(name); err == nil && u.IsAbs() {
			l.urls[name] = u.String()
		} else {
			l.urls[name] = baseURL + (&url.URL{Path: relative(name)}).EscapedPath()
		}
	}
	return l
}

// relative removes the leading "/", "./" and "../" of a name.
func relative(name string) string {
	for {
		first, rest, ok := strings.Cut(name, "/")
		if !ok || strings.Trim(first, ".") != "" {
			return name
		}
		name = rest
	}
}

// Load implements validator.URLLoader.
func (l *loader) Load(location string) (any, error) {
	i := l.find(location)
	if i < 0 {
		return nil, errNotImported
	}
	tree, err := parseText(l.imports[i].Text)
	if err != nil {
		return nil, fmt.Errorf("reference %q: %w", l.imports[i].Name, err)
	}
	doc, err := l.document(l.imports[i].Text, tree)
	if err != nil {
		return nil, fmt.Errorf("reference %q: %w", l.imports[i].Name, err)
	}
	return doc, nil
}

// find returns the import that has location as its name, else as its $id, else the one whose
// relative name is the longest suffix of location, which a $id has made absolute. It is -1 if none.
func (l *loader) find(location string) int {
	best, bestLen := -1, 0
	for i, im := range l.imports {
		own := l.urls[strings.TrimSuffix(im.Name, "#")]
		if own == location {
			return i
		}
		if name, ok := strings.CutPrefix(own, baseURL); ok && strings.HasSuffix(location, "/"+name) && len(name) > bestLen {
			best, bestLen = i, len(name)
		}
	}
	if i, ok := l.importsByID()[location]; ok {
		return i
	}
	return best
}

func (l *loader) importsByID() map[string]int {
	if l.ids != nil {
		return l.ids
	}
	l.ids = map[string]int{}
	for i, im := range l.imports {
		if tree, err := parseText(im.Text); err == nil { // Load reports the error if the import is used
			for _, key := range []string{"id", "$id"} {
				if id, ok := tree.GetString(key); ok {
					l.ids[strings.TrimSuffix(id, "#")] = i
				}
			}
		}
	}
	return l.ids
}

// document converts a schema for the validator.
func (l *loader) document(text string, tree *jsontree.Value) (any, error) {
	if l.subschemas += countSubschemas(tree); l.subschemas > subschemasMax {
		return nil, fmt.Errorf("the schema and its references have more than %d subschemas", subschemasMax)
	}
	doc, err := toAny(text, tree)
	if err == nil {
		l.prepare(doc, false)
	}
	return doc, err
}

func countSubschemas(v *jsontree.Value) (n int) {
	if v.Kind == jsontree.Object || v.Kind == jsontree.Bool {
		n++
	}
	for i := range v.Items {
		n += countSubschemas(&v.Items[i])
	}
	return n
}

// prepare makes a $ref that spells the name of an import independent of any $id, and removes a
// $schema that names no known draft. named says that the keys of v are names and not keywords.
func (l *loader) prepare(v any, named bool) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			l.prepare(item, false)
		}
	case map[string]any:
		for key, member := range v {
			text, isText := member.(string)
			switch {
			case named:
				l.prepare(member, false)
			case key == "$ref" && isText:
				if name, fragment, _ := strings.Cut(text, "#"); name != "" && l.urls[name] != "" {
					v[key] = l.urls[name] + "#" + fragment
				}
			case key == "$schema" && isText && !knownDraft(text):
				delete(v, key)
			case key != "const" && key != "enum":
				l.prepare(member, slices.Contains(keywordsWithNames, key))
			}
		}
	}
}

var keywordsWithNames = []string{"properties", "patternProperties", "definitions", "$defs", "dependencies", "dependentSchemas"}

func knownDraft(location string) bool {
	location = strings.Replace(strings.TrimSuffix(location, "#"), "https://", "http://", 1)
	return slices.ContainsFunc([]string{"draft-04", "draft-06", "draft-07", "draft/2019-09", "draft/2020-12"}, func(draft string) bool {
		return location == "http://json-schema.org/"+draft+"/schema"
	})
}
