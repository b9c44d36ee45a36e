package avroschema

import (
	"fmt"
	"regexp"
)

// CheckDefaults returns an error if the default of a field is not a value of its type.
func (s *Schema) CheckDefaults() error {
	defaults := encoder{budget: newBudget(len(s.Canonical()), 0, nil), inDefault: true}
	for _, n := range s.ownTypes() {
		for _, f := range n.fields {
			if f.fallback == nil {
				continue
			}
			if err := defaults.value(f.typ, f.fallback, 0); err != nil {
				return fmt.Errorf("the default of field %q of %s is invalid: %v", f.name, n.name, err)
			}
		}
	}
	return nil
}

var namespacePattern = regexp.MustCompile(`^([A-Za-z_]\w*(\.[A-Za-z_]\w*)*)?$`)

// CheckNamespaces returns an error if a namespace has a character that Avro's specification does not allow.
func (s *Schema) CheckNamespaces() error {
	for _, n := range s.ownTypes() {
		if !namespacePattern.MatchString(n.name.namespace()) {
			return fmt.Errorf("the namespace of %s may have only ASCII letters, digits and underscores between its dots", n.name)
		}
	}
	return nil
}

// ownTypes returns the named types that the schema does not import.
func (s *Schema) ownTypes() (types []*node) {
	seen := map[fullName]bool{}
	for _, name := range s.imported {
		seen[name] = true
	}
	var visit func(*node)
	visit = func(n *node) {
		if n == nil || seen[n.name] {
			return
		}
		if n.name != "" {
			seen[n.name] = true
			types = append(types, n)
		}
		visit(n.element)
		for _, branch := range n.branches {
			visit(branch)
		}
		for _, f := range n.fields {
			visit(f.typ)
		}
	}
	visit(s.root)
	return types
}
