package avroschema

import (
	"fmt"
	"sync"

	"github.com/twmb/avro"

	"github.com/moldau/moldau/internal/schema"
)

// typeDepthMax bounds how deep types nest once every name is replaced by its definition where it
// first occurs. It is below the limit of github.com/twmb/avro.
const typeDepthMax = 900

// Schema is a parsed Avro schema.
type Schema struct {
	root     *node
	imported []fullName // the outermost type of each import
	library  func() *avro.Schema
	reserve  schema.Reserve // or nil
}

var _ schema.Schema = (*Schema)(nil)

// Parse parses a schema whose imports define the named types that it uses.
//
// It accepts a default that is not a value of its field's type, since registries hold many such
// schemas. AppendPayload fails when it needs that default.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	p := parser{named: map[fullName]*node{}}
	s := &Schema{}
	for _, im := range imports {
		n, err := p.parse(im.Text)
		if err != nil {
			return nil, fmt.Errorf("reference %q: %w", im.Name, err)
		}
		if n.name != "" {
			s.imported = append(s.imported, n.name)
		}
	}
	var err error
	if s.root, err = p.parse(text); err != nil {
		return nil, err
	}
	if tooDeep(s.root, 1, map[*node]bool{}) {
		return nil, fmt.Errorf("the types nest more than %d deep", typeDepthMax)
	}
	if len(p.early) > 0 || len(imports) > 0 {
		// The canonical form can move a definition to a deeper place, and it has to parse too.
		if _, err := parseJSON(s.Canonical()); err != nil {
			return nil, fmt.Errorf("with each type defined where it is first used, brackets nest more than %d deep", schema.NestingMax)
		}
	}
	s.library = sync.OnceValue(s.parseWithLibrary)
	return s, nil
}

// Within implements schema.Schema.
func (s *Schema) Within(reserve schema.Reserve) schema.Schema {
	metered := *s
	metered.reserve = reserve
	return &metered
}

func tooDeep(n *node, depth int, seen map[*node]bool) bool {
	if n == nil || seen[n] {
		return false
	}
	if n.name != "" {
		seen[n] = true
	}
	deep := depth > typeDepthMax || tooDeep(n.element, depth+1, seen)
	for _, branch := range n.branches {
		deep = deep || tooDeep(branch, depth+1, seen)
	}
	for i := range n.fields {
		deep = deep || tooDeep(n.fields[i].typ, depth+1, seen)
	}
	return deep
}

// Canonical returns the schema as Java's Schema.toString prints it, with imported types by name.
func (s *Schema) Canonical() string { return format(s.root, canonical, s.imported) }

// Resolved is Canonical with each imported type defined where it is first used.
func (s *Schema) Resolved() string { return format(s.root, canonical, nil) }

// Normalized is Canonical with properties, aliases and the keys of defaults sorted.
func (s *Schema) Normalized() string { return format(s.root, normalized, s.imported) }

// ResolvedNormalized is Normalized with each imported type defined where it is first used.
func (s *Schema) ResolvedNormalized() string { return format(s.root, normalized, nil) }

// Avro returns the library's form of the schema, which includes the imported types. It lacks the
// defaults and the logical types that are invalid. If the library rejects another attribute, it has
// only what decides the encoding.
func (s *Schema) Avro() *avro.Schema { return s.library() }

func (s *Schema) parseWithLibrary() *avro.Schema {
	anyName := avro.WithLaxNames(func(string) error { return nil })
	if parsed, err := avro.Parse(format(s.root, strict, nil), anyName); err == nil {
		return parsed
	}
	parsed, _ := avro.Parse(format(s.root, bare, nil), anyName) // FuzzParse checks that this succeeds
	return parsed
}
