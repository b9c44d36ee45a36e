package jsonschema

import (
	"fmt"
	"maps"
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/moldau/moldau/internal/schema"
)

// chainMax bounds a chain of subschemas that apply to the same value. With the nesting of a payload,
// it bounds the validator's stack.
const chainMax = schema.NestingMax

// checkChains rejects a schema that applies to a value by way of itself, which no validator can
// decide, and one with a chain that is too long. Recursion through properties or items is fine.
func checkChains(subschemas []*validator.Schema) error {
	c := chains{lengths: map[*validator.Schema]int{}, anchors: map[string][]*validator.Schema{}}
	for _, s := range subschemas {
		if s.RecursiveAnchor || s.DynamicAnchor != "" {
			c.anchors[s.DynamicAnchor] = append(c.anchors[s.DynamicAnchor], s)
		}
	}
	for _, s := range subschemas {
		if _, err := c.length(s); err != nil {
			return err
		}
	}
	return nil
}

type chains struct {
	lengths map[*validator.Schema]int      // 0 while it is being computed
	anchors map[string][]*validator.Schema // by $dynamicAnchor; "" for $recursiveAnchor
}

func (c *chains) length(s *validator.Schema) (int, error) {
	if n, seen := c.lengths[s]; seen {
		if n == 0 {
			return 0, fmt.Errorf("the $refs at %s are circular: they lead back to it without entering a property or an item", withoutBase(s.Location))
		}
		return n, nil
	}
	c.lengths[s] = 0
	longest := 0
	for _, next := range c.successors(s) {
		n, err := c.length(next)
		if err != nil {
			return 0, err
		}
		longest = max(longest, n)
	}
	if longest == chainMax {
		return 0, fmt.Errorf("at %s, more than %d subschemas apply to one value, each through the one before", withoutBase(s.Location), chainMax)
	}
	c.lengths[s] = longest + 1
	return longest + 1, nil
}

// successors returns the subschemas that s can apply to the value that it is applied to.
func (c *chains) successors(s *validator.Schema) []*validator.Schema {
	next := slices.Concat(s.AllOf, s.AnyOf, s.OneOf, []*validator.Schema{s.Ref, s.RecursiveRef, s.Not, s.If, s.Then, s.Else})
	if s.RecursiveRef != nil && s.RecursiveRef.RecursiveAnchor {
		next = append(next, c.anchors[""]...)
	}
	if d := s.DynamicRef; d != nil {
		if next = append(next, d.Ref); d.Anchor != "" {
			next = append(next, c.anchors[d.Anchor]...)
		}
	}
	for _, dependent := range dependentSchemas(s) {
		next = append(next, dependent)
	}
	return slices.DeleteFunc(next, func(s *validator.Schema) bool { return s == nil })
}

// dependentSchemas returns the schemas that apply if a property is present, in any draft's spelling.
func dependentSchemas(s *validator.Schema) map[string]*validator.Schema {
	return dependencies(s, s.DependentSchemas)
}

// dependencies merges the entries of "dependencies" that are of type T with those of its successor.
func dependencies[T any](s *validator.Schema, modern map[string]T) map[string]T {
	if len(s.Dependencies) == 0 {
		return modern
	}
	all := map[string]T{}
	for name, d := range s.Dependencies {
		if d, ok := d.(T); ok {
			all[name] = d
		}
	}
	maps.Copy(all, modern)
	return all
}
