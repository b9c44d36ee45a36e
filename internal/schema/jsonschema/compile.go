package jsonschema

import (
	"errors"
	"fmt"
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

	patterns     map[string]*pattern // by their text
	instructions int                 // of all patterns

	steps    int           // that are left
	matching time.Duration // that has been spent in timed patterns
}

func compile(text string, tree *jsontree.Value, imports []schema.Import) (*program, error) {
	l := newLoader(imports)
	doc, err := l.document(text, tree)
	if err != nil {
		return nil, err
	}
	p := &program{patterns: map[string]*pattern{}}
	var subschemas []*validator.Schema
	c := p.newCompiler(l, &subschemas)
	negated := map[string]any{"not": map[string]any{"$ref": rootURL}}
	if err := errors.Join(c.AddResource(rootURL, doc), c.AddResource(negatedURL, negated)); err != nil {
		return nil, err
	}
	if p.root, err = c.Compile(rootURL); err != nil {
		if p.instructions > instructionsMax { // the validator's error would bury this under the pattern
			return nil, errLargePatterns
		}
		return nil, compileError(err, text, tree)
	}
	if err := checkChains(subschemas); err != nil {
		return nil, err
	}
	if p.negated, err = c.Compile(negatedURL); err != nil {
		return nil, err
	}
	tracking := slices.ContainsFunc(subschemas, func(s *validator.Schema) bool {
		return s.UnevaluatedItems != nil || s.UnevaluatedProperties != nil
	})
	for _, s := range subschemas {
		p.meter(s, tracking)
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
			if s.MultipleOf != nil && s.MultipleOf.Sign() <= 0 {
				return nil, fmt.Errorf("at %s: multipleOf must be greater than 0", s.Location)
			}
			return p.extend(s, keywords), nil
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
