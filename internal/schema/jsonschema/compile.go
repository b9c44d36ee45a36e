package jsonschema

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	validator "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

// A program is a compiled schema with a meter.
//
// The validator cannot be cancelled, and a few nested allOf or anyOf make it take exponential time.
// So every subschema gets a format check that charges the meter and panics when it runs out. The
// validator passes such a check no context, which is why a program serves one call at a time.
type program struct {
	root *validator.Schema
	// negated accepts what root rejects. Below "not", the validator does not describe its errors.
	negated *validator.Schema
	// connectBytes holds the subschemas that stand for Kafka Connect's bytes.
	connectBytes map[*validator.Schema]bool

	steps        int           // that are left
	backtracking time.Duration // that has been spent in patterns
}

func compile(text string, tree *jsontree.Value, imports []schema.Import) (*program, error) {
	l := newLoader(imports)
	doc, err := l.document(text, tree)
	if err != nil {
		return nil, err
	}
	p := &program{connectBytes: map[*validator.Schema]bool{}}
	var subschemas []*validator.Schema
	c := p.newCompiler(l, &subschemas)
	negated := map[string]any{"not": map[string]any{"$ref": rootURL}}
	if err := errors.Join(c.AddResource(rootURL, doc), c.AddResource(negatedURL, negated)); err != nil {
		return nil, err
	}
	if p.root, err = c.Compile(rootURL); err != nil {
		return nil, compileError(err, text, tree)
	}
	if err := checkChains(subschemas); err != nil {
		return nil, err
	}
	if p.negated, err = c.Compile(negatedURL); err != nil {
		return nil, err
	}
	for _, s := range subschemas {
		p.meter(s)
	}
	return p, nil
}

// newCompiler returns a compiler that appends every subschema with keywords to subschemas.
func (p *program) newCompiler(l *loader, subschemas *[]*validator.Schema) *validator.Compiler {
	c := validator.NewCompiler()
	c.DefaultDraft(validator.Draft7)
	c.UseLoader(l)
	c.UseRegexpEngine(p.compilePattern)
	c.AssertVocabs()
	c.RegisterVocabulary(&validator.Vocabulary{
		URL: baseURL + "$vocabulary",
		Compile: func(ctx *validator.CompilerContext, keywords map[string]any) (validator.SchemaExt, error) {
			s := ctx.Enqueue(nil)
			*subschemas = append(*subschemas, s)
			if keywords["connect.type"] == "bytes" {
				p.connectBytes[s] = true
			}
			if s.MultipleOf != nil && s.MultipleOf.Sign() <= 0 {
				return nil, fmt.Errorf("at %s: multipleOf must be greater than 0", s.Location)
			}
			return nil, nil
		},
	})
	return c
}

// withoutBase removes the URLs that this package made up.
func withoutBase(s string) string {
	return strings.ReplaceAll(strings.ReplaceAll(s, rootURL, ""), baseURL, "")
}

func compileError(err error, text string, tree *jsontree.Value) error {
	if load, ok := errors.AsType[*validator.LoadURLError](err); ok {
		if load.Err != errNotImported {
			return load.Err
		}
		return fmt.Errorf("$ref %.200q is not among the schema's references; register that schema and add a reference to it (files and URLs are never read)", withoutBase(load.URL))
	}
	invalid, ok := errors.AsType[*validator.SchemaValidationError](err)
	if !ok {
		return errors.New(withoutBase(err.Error()))
	}
	cause, ok := errors.AsType[*validator.ValidationError](invalid.Err)
	if !ok {
		return errors.New(withoutBase(err.Error()))
	}
	cause = deepest(cause)
	place := withoutBase(strings.TrimSuffix(invalid.URL, "#"))
	if !strings.Contains(place, "#") {
		place += "#"
	}
	err = fmt.Errorf("invalid schema at %s%s: %s", place, pointerTo(cause.InstanceLocation...), describe(cause))
	if place == "#" {
		return fmt.Errorf("%s: %w", jsontree.Position(text, offsetOf(tree, cause.InstanceLocation)), err)
	}
	return err
}

// offsetOf returns the offset of the value at path, or of the last one on the way to it.
func offsetOf(v *jsontree.Value, path []string) int {
	for _, step := range path {
		next := v.Get(step)
		if i, err := strconv.Atoi(step); err == nil && v.Kind == jsontree.Array && i < len(v.Items) {
			next = &v.Items[i]
		}
		if next == nil {
			break
		}
		v = next
	}
	return v.Offset
}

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
