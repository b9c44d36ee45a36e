package jsonschema

import (
	"time"

	"github.com/moldau/moldau/internal/schema"
)

// Incompatibilities returns why s does not accept all values that writer does, by the rules of
// Confluent's registry. docs/reference/schema-compatibility.md lists them.
func (s *Schema) Incompatibilities(writer schema.Schema) []schema.Incompatibility {
	return s.diff(writer, false)
}

// LenientIncompatibilities is Incompatibilities under Confluent's compatibility policy LENIENT, which
// assumes that values have no properties besides those that their schema declares.
func (s *Schema) LenientIncompatibilities(writer schema.Schema) []schema.Incompatibility {
	return s.diff(writer, true)
}

func (s *Schema) diff(other schema.Schema, lenient bool) []schema.Incompatibility {
	w, ok := other.(*Schema)
	if !ok {
		return []schema.Incompatibility{{Kind: "TYPE_CHANGED", Path: "#/", Message: writer + " is not a JSON Schema"}}
	}
	d := differ{lenient: lenient, shapes: shapes{}, verdicts: map[pair]*verdict{}}
	found := d.subschemas(s.first.root, w.first.root)
	if d.exhausted() {
		return []schema.Incompatibility{schema.TooComplex("#/")}
	}
	r := report{seen: map[*finding]bool{}}
	r.add(found)
	return r.list
}

// A differ compares two schemas. Throughout, r is of the reader and w of the writer.
type differ struct {
	lenient bool
	shapes  shapes

	verdicts map[pair]*verdict
	// compatible lists the pairs that were found compatible, in that order.
	compatible []pair

	steps, depth int
	matching     time.Duration
}

type pair struct{ r, w *shape }

type verdict struct {
	found  *finding
	reused bool
}

// Two recursive schemas can have a pair for every two of their subschemas, each within the last.
const (
	diffStepsMax = 1_000_000
	diffDepthMax = 10_000
)

func (d *differ) exhausted() bool { return d.steps > diffStepsMax || d.matching >= matchingMax }

// subschemas compares the values of two keywords, in the forms that shapes.of takes.
func (d *differ) subschemas(r, w any) *finding { return d.compare(d.shapes.of(r), d.shapes.of(w)) }

// compare decides each pair once. A pair counts as compatible while it is being decided, which ends
// the recursion. If that was relied on and proves wrong, what was found compatible since is forgotten.
func (d *differ) compare(r, w *shape) *finding {
	if d.steps++; d.depth > diffDepthMax {
		d.steps += diffStepsMax
	}
	if r.form == anything || w.form == nothing || d.exhausted() {
		return nil
	}
	if v := d.verdicts[pair{r, w}]; v != nil {
		v.reused = true
		return v.found
	}
	v, since := &verdict{}, len(d.compatible)
	d.verdicts[pair{r, w}] = v
	d.depth++
	v.found = d.decide(r, w)
	d.depth--
	switch {
	case v.found == nil:
		d.compatible = append(d.compatible, pair{r, w})
	case v.reused:
		for _, p := range d.compatible[since:] {
			delete(d.verdicts, p)
		}
		d.compatible = d.compatible[:since]
	}
	return v.found
}

func (d *differ) decide(r, w *shape) *finding {
	switch {
	case r.isCombined() || w.isCombined():
		return d.combined(r, w)
	case r.family() != w.family():
		return typeChanged(r, w)
	}
	switch r.family() {
	case "string":
		return stringRules(r.s, w.s)
	case "number":
		return numberRules(r, w)
	case "object":
		return d.object(r.s, w.s)
	case "array":
		return d.array(r.s, w.s)
	case enumeration:
		return d.enum(r.s, w.s)
	case negation:
		if d.subschemas(w.s.Not, r.s.Not) != nil {
			return reason("NOT_TYPE_EXTENDED", "not", "excludes more values in "+reader+" than in "+writer)
		}
	}
	return nil
}

func typeChanged(r, w *shape) *finding {
	// Confluent's converter has written decimals both as strings and as numbers.
	if extensionOf(r.s).connectBytes && extensionOf(w.s).connectBytes {
		return nil
	}
	return reason("TYPE_CHANGED", "", "is %s in "+reader+" and %s in "+writer, r, w)
}

// strict returns f unless the policy is lenient.
func (d *differ) strict(f *finding) *finding {
	if d.lenient {
		return nil
	}
	return f
}
