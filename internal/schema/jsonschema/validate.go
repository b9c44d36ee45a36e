package jsonschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	validator "github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
)

// A step is about the work of applying one subschema to one value.
const (
	stepsBase    = 500_000
	stepsPerByte = 32
	// A long payload gets fewer, so that a megabyte is decided in about a second.
	longStepsBase    = 2_000_000
	longStepsPerByte = 4
	// stepsToDescribe bounds the second pass over an invalid payload, which keeps every error.
	stepsToDescribe = 100_000
)

// An overrun is the panic that ends a validation early.
type overrun struct{ error }

var errTooManySteps = errors.New("checking the value takes too many steps for its length; simplify the schema's allOf, anyOf and oneOf")

// validate checks a value whose text has size bytes.
func (p *program) validate(v any, size int) error {
	rejected, err := p.run(p.negated, v, min(stepsBase+stepsPerByte*size, longStepsBase+longStepsPerByte*size))
	if err != nil || rejected != nil {
		return err
	}
	invalid, _ := p.run(p.root, v, stepsToDescribe)
	if invalid == nil {
		return errors.New("the value does not match the schema, and is too large to say where")
	}
	cause := deepest(invalid)
	if len(cause.InstanceLocation) == 0 {
		return errors.New(describe(cause))
	}
	return fmt.Errorf("at %.500s: %s", pointerTo(cause.InstanceLocation...), describe(cause))
}

// run returns why s rejects v, or an error if that could not be decided.
func (p *program) run(s *validator.Schema, v any, steps int) (rejected *validator.ValidationError, err error) {
	p.steps, p.matching = steps, 0
	defer func() {
		switch r := recover().(type) {
		case nil:
		case overrun:
			err = r.error
		default:
			err = fmt.Errorf("the validator failed: %v", r) // it must not end a broker
		}
	}()
	rejected, _ = errors.AsType[*validator.ValidationError](s.Validate(v))
	return rejected, nil
}

func (p *program) charge(steps int) {
	if p.steps -= steps; p.steps < 0 {
		panic(overrun{errTooManySteps})
	}
}

// meter makes s charge for itself and for the subschemas and values that it is about to visit. Those
// that reject a value by its type or a const do so before their own format check. tracking says that
// the schema has an "unevaluated" keyword, for which each subschema can list the parts of its value.
func (p *program) meter(s *validator.Schema, tracking bool) {
	applied := 1 + len(s.AllOf) + len(s.AnyOf) + len(s.OneOf)
	own := applied + (len(s.Required)+len(s.Dependencies)+len(s.DependentRequired)+len(s.DependentSchemas))/8
	listings := 0
	if tracking {
		listings = applied
	}
	metered := validator.Format{Validate: func(any) error { return nil }}
	if s.Format != nil {
		metered = *s.Format
	}
	check := metered.Validate
	if metered.Name == "regex" {
		check = p.checkRegex
	}
	metered.Validate = func(v any) error {
		switch v := v.(type) {
		case map[string]any:
			p.charge(len(v)*(1+len(s.PatternProperties)) + len(v)*listings/4)
		case []any:
			p.charge(len(v) + len(v)*listings/4)
		case string:
			p.charge(len(v) / 64)
		case json.Number: // the validator writes out all its digits
			_, e := exponentOf(string(v))
			p.charge(applied * ((len(v) + max(e, -e)) / 32))
		}
		p.charge(own)
		return check(v)
	}
	s.Format = &metered
}

// deepest returns the cause that is furthest into the value, which is most likely the mistake. Ties
// are broken by place, because the validator visits properties in random order.
func deepest(err *validator.ValidationError) *validator.ValidationError {
	best := err
	for i, cause := range err.Causes {
		cause = deepest(cause)
		a, b := cause.InstanceLocation, best.InstanceLocation
		if i == 0 || len(a) > len(b) || len(a) == len(b) && (slices.Compare(a, b) < 0 || slices.Equal(a, b) && wrongType(best) && !wrongType(cause)) {
			best = cause
		}
	}
	if _, ok := err.ErrorKind.(*kind.PropertyNames); ok {
		return err // its causes are placed within the name
	}
	return best
}

// wrongType reports whether err comes from a branch that was meant for values of another type.
func wrongType(err *validator.ValidationError) bool {
	_, ok := err.ErrorKind.(*kind.Type)
	return ok
}

func describe(err *validator.ValidationError) string {
	return fmt.Sprintf("%.500s", err.ErrorKind.LocalizedString(message.NewPrinter(language.English)))
}
