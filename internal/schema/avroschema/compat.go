package avroschema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

// Incompatibilities returns why s cannot read all data written with writer, by the rules of Java's
// SchemaCompatibility. A named type that is used in several places is reported at the first.
func (s *Schema) Incompatibilities(writer schema.Schema) []schema.Incompatibility {
	return s.check(writer, false)
}

// ExactIncompatibilities also has the values that s would read in another unit or at another scale.
func (s *Schema) ExactIncompatibilities(writer schema.Schema) []schema.Incompatibility {
	return s.check(writer, true)
}

// UnitChange is the kind of incompatibility that only ExactIncompatibilities finds.
const UnitChange = "LOGICAL_TYPE_MISMATCH"

func (s *Schema) check(writer schema.Schema, exact bool) []schema.Incompatibility {
	w, ok := writer.(*Schema)
	if !ok {
		return []schema.Incompatibility{{Kind: "TYPE_MISMATCH", Path: "/", Message: "the " + schema.Writer + " schema is not an Avro schema"}}
	}
	c := checker{exact: exact, verdicts: map[pair]bool{}, reported: map[pair]bool{}}
	readable := c.readable(s.root, w.root)
	if c.ambiguous != nil {
		c.found = append(c.found, *c.ambiguous)
	}
	if !readable {
		c.explain(s.root, w.root, nil)
	}
	if c.exhausted() {
		return []schema.Incompatibility{schema.TooComplex("/")}
	}
	return c.found
}

type pair struct{ reader, writer *node }

// A checker first decides whether a reader can read a writer, and then explains why not.
type checker struct {
	exact bool // whether logical types are compared
	// verdicts holds the pairs that have been visited. A pair counts as readable while it is being
	// decided, which ends the recursion. Java keeps the verdicts that were reached under that
	// assumption, so the result depends on the order of the visits. To get Java's result, a visit
	// goes on after the first mismatch.
	verdicts     map[pair]bool
	steps, depth int
	// ambiguous is the first field that matches two of the writer's. Java gives up on the schemas
	// then, even within a branch of a union that is not needed.
	ambiguous *schema.Incompatibility

	reported map[pair]bool
	found    []schema.Incompatibility
}

// Two recursive schemas can have a pair for every two of their types, each within the last.
const (
	stepsMax = 3_000_000
	depthMax = 10_000
)

func (c *checker) exhausted() bool { return c.steps > stepsMax }

func (c *checker) readable(r, w *node) bool {
	if c.steps++; c.depth > depthMax {
		c.steps += stepsMax
	}
	switch {
	case c.exhausted(), c.changesUnit(r, w):
		return false
	case r.kind != kindUnion && w.kind != kindUnion && (r.kind != w.kind || r.kind.primitive()):
		return r.kind == w.kind || promotes(w.kind, r.kind)
	}
	ok, known := c.verdicts[pair{r, w}]
	if !known {
		c.verdicts[pair{r, w}] = true
		c.depth++
		ok = c.decide(r, w)
		c.depth--
		c.verdicts[pair{r, w}] = ok
	}
	return ok
}

func (c *checker) decide(r, w *node) bool {
	switch {
	case w.kind == kindUnion:
		ok := true
		for _, branch := range w.branches {
			ok = c.readable(r, branch) && ok
		}
		return ok
	case r.kind == kindUnion:
		return slices.ContainsFunc(r.branches, func(branch *node) bool { return c.readable(branch, w) })
	case r.element != nil:
		return c.readable(r.element, w.element)
	}
	c.steps += (len(r.fields) + len(r.aliases) + len(w.symbols)) / 8
	ok := namesMatch(r, w) && r.size == w.size && len(missingSymbols(r, w)) == 0
	for i := range r.fields {
		f := &r.fields[i]
		c.steps += len(f.aliases) / 8
		switch sources := sourcesOf(f, w); {
		case len(sources) == 0:
			ok = ok && f.fallback != nil
		case len(sources) == 1:
			ok = c.readable(f.typ, sources[0].typ) && ok
		case c.ambiguous == nil:
			c.ambiguous = &schema.Incompatibility{Kind: "NAME_MISMATCH", Path: "/", Message: fmt.Sprintf(
				"the field '%s' of %s in %s matches both '%s' and '%s' in %s; remove an alias",
				f.name, r.describe(), reader, sources[0].name, sources[1].name, writer)}
		}
	}
	return ok
}

func (c *checker) changesUnit(r, w *node) bool {
	return c.exact && r.logical.name != "" && w.logical.name != "" && r.logical.unit() != w.logical.unit()
}

func (l logical) unit() string {
	if l.name == "decimal" {
		return "decimal of scale " + strconv.Itoa(l.scale)
	}
	return strings.TrimPrefix(l.name, "local-")
}

func promotes(from, to kind) bool {
	return kindInt <= from && from < to && to <= kindDouble ||
		from == kindString && to == kindBytes || from == kindBytes && to == kindString
}

// namesMatch ignores namespaces, except in aliases.
func namesMatch(r, w *node) bool {
	return r.name.short() == w.name.short() || slices.Contains(r.aliases, w.name)
}

func missingSymbols(r, w *node) (missing []string) {
	for _, symbol := range w.symbols {
		if _, ok := r.index[symbol]; !ok && r.fallback == "" {
			missing = append(missing, symbol)
		}
	}
	return missing
}

// sourcesOf returns the fields of the writer's record that f names, itself or by an alias.
func sourcesOf(f *field, w *node) (sources []*field) {
	for _, name := range append([]string{f.name}, f.aliases...) {
		if i, ok := w.index[name]; ok {
			sources = append(sources, &w.fields[i])
		}
	}
	return sources
}

// A place is where a type is in the reader's schema. The root is nil.
type place struct {
	parent  *place
	pointer string // what it adds to the JSON pointer
	step    string // what it adds to the path of a field, if anything
}

func (c *checker) report(at *place, kind, pointer, format string, args ...any) {
	if len(c.found) == schema.IncompatibilitiesMax {
		return
	}
	var steps []string
	for ; at != nil; at = at.parent {
		pointer = at.pointer + pointer
		if at.step != "" {
			steps = append(steps, at.step)
		}
	}
	subject := "the top-level type"
	if len(steps) > 0 {
		subject = "the field '" + fieldPath(steps) + "'"
	}
	c.found = append(c.found, schema.Incompatibility{
		Kind:    kind,
		Path:    "/" + strings.TrimPrefix(pointer, "/"),
		Message: subject + " " + fmt.Sprintf(format, args...),
	})
}

const reader, writer = "the " + schema.Reader + " schema", "the " + schema.Writer + " schema"

// explain reports the reasons, if there are any, why r cannot read w.
func (c *checker) explain(r, w *node, at *place) {
	c.depth++
	defer func() { c.depth-- }()
	switch {
	case c.readable(r, w) || c.exhausted():
	case w.kind == kindUnion:
		for i, branch := range w.branches {
			c.explain(r, branch, &place{parent: at, pointer: "/" + strconv.Itoa(i)})
		}
	case r.kind == kindUnion:
		c.report(at, "MISSING_UNION_BRANCH", "", "can be %s in %s, which no branch of %s in %s can read", w.describe(), writer, r.describe(), reader)
		// Java stops here, which hides what changed within an optional record.
		for _, branch := range r.branches {
			if branch.kind == w.kind && namesMatch(branch, w) || c.changesUnit(branch, w) && promotes(w.kind, branch.kind) {
				c.explain(branch, w, at)
			}
		}
	case c.changesUnit(r, w):
		c.report(at, UnitChange, "", "is a %s in %s and a %s in %s, so its values would change; add a new field instead",
			r.logical.unit(), reader, w.logical.unit(), writer)
	case r.kind != w.kind:
		c.report(at, "TYPE_MISMATCH", "", "is %s in %s, which cannot read the %s of %s", r.describe(), reader, w.describe(), writer)
	case r.kind == kindArray:
		c.explain(r.element, w.element, &place{at, "/items", "[]"})
	case r.kind == kindMap:
		c.explain(r.element, w.element, &place{at, "/values", "[]"})
	case !c.reported[pair{r, w}]:
		c.reported[pair{r, w}] = true
		c.explainNamed(r, w, at)
	}
}

func (c *checker) explainNamed(r, w *node, at *place) {
	if !namesMatch(r, w) {
		c.report(at, "NAME_MISMATCH", "/name", "is %s in %s and %s in %s; keep the name, or add an alias", r.describe(), reader, w.describe(), writer)
	}
	if r.size != w.size {
		c.report(at, "FIXED_SIZE_MISMATCH", "/size", "has %d bytes in %s and %d in %s", r.size, reader, w.size, writer)
	}
	if missing := missingSymbols(r, w); len(missing) > 0 {
		c.report(at, "MISSING_ENUM_SYMBOLS", "/symbols", "can be %.500s in %s, but %s in %s has no such symbol and no default",
			strings.Join(missing, ", "), writer, r.describe(), reader)
	}
	for i := range r.fields {
		f := &r.fields[i]
		pointer := "/fields/" + strconv.Itoa(i)
		switch sources := sourcesOf(f, w); {
		case len(sources) == 1:
			c.explain(f.typ, sources[0].typ, &place{at, pointer + "/type", "." + f.name})
		case len(sources) == 0 && f.fallback == nil:
			c.report(&place{at, pointer, "." + f.name}, "READER_FIELD_MISSING_DEFAULT_VALUE", "", "has no default in %s and is missing from %s", reader, writer)
		}
	}
}
