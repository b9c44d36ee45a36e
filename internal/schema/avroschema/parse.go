package avroschema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/moldau/moldau/internal/schema"
	"github.com/moldau/moldau/internal/schema/jsontree"
)

// Every type and alias within a namespace holds a copy of it, so the text does not bound the names.
const (
	nameBytesMax     = 1024     // of a full name
	allNamesBytesMax = 32 << 20 // of a schema and its imports
)

var (
	typeAttributes  = []string{"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"}
	enumAttributes  = slices.Concat(typeAttributes, []string{"default"})
	fieldAttributes = []string{"type", "name", "doc", "aliases", "default", "order"}
)

// A parser parses a schema after its imports, and collects the named types of all.
type parser struct {
	named     map[fullName]*node
	nameBytes int

	// Of the current text.
	text     string
	early    []use // names that were used before their definition
	repeated []use // definitions of names that had one already
}

type use struct {
	node *node
	at   *jsontree.Value
}

func (p *parser) errorf(at *jsontree.Value, format string, args ...any) error {
	return fmt.Errorf("%s: %s", jsontree.Position(p.text, at.Offset), fmt.Sprintf(format, args...))
}

// keep accounts for the memory of a name.
func (p *parser) keep(at *jsontree.Value, name fullName) error {
	if p.nameBytes += len(name); p.nameBytes > allNamesBytesMax {
		return p.errorf(at, "the full names of the types and aliases have more than %d MiB", allNamesBytesMax>>20)
	}
	return nil
}

// checkVisible rejects the use of a type without a namespace where another has its name. The
// canonical form, which is Java's, could not tell the two apart.
func (p *parser) checkVisible(at *jsontree.Value, name fullName, namespace string) error {
	if other := qualify(string(name), namespace); other != name && p.named[other] != nil {
		return p.errorf(at, "the type %q is hidden here by %q; give it a namespace", name, other)
	}
	return nil
}

func parseJSON(text string) (*jsontree.Value, error) {
	return jsontree.Parse(text, jsontree.Options{NestingMax: schema.NestingMax, Comments: true})
}

func (p *parser) parse(text string) (*node, error) {
	p.text, p.early, p.repeated = text, nil, nil
	v, err := parseJSON(text)
	if err != nil {
		return nil, err
	}
	root, err := p.typ(v, "")
	if err != nil {
		return nil, err
	}
	for _, u := range p.early {
		if u.node.kind == kindUndefined {
			return nil, p.errorf(u.at, "unknown type %q; define it, or add a reference to the subject that does", u.node.name)
		}
	}
	for _, u := range p.repeated {
		if outline(u.node) != outline(p.named[u.node.name]) {
			return nil, p.errorf(u.at, "the type %q already has a different definition", u.node.name)
		}
	}
	return root, nil
}

func (p *parser) typ(v *jsontree.Value, namespace string) (*node, error) {
	switch v.Kind {
	case jsontree.String:
		return p.reference(v, namespace)
	case jsontree.Array:
		return p.union(v, namespace)
	case jsontree.Object:
		return p.object(v, namespace)
	}
	return nil, p.errorf(v, "expected a type (a name, an object or an array), found %s", v.Kind)
}

func (p *parser) reference(v *jsontree.Value, namespace string) (*node, error) {
	if k := kindOf(v.Text); k.primitive() {
		return &node{kind: k}, nil
	}
	name := qualify(v.Text, namespace)
	if name.short() == "" || len(name) > nameBytesMax {
		return nil, p.errorf(v, "%.100q is not the name of a type", v.Text)
	}
	for _, candidate := range []fullName{name, fullName(v.Text)} {
		if n := p.named[candidate]; n != nil {
			return n, p.checkVisible(v, candidate, namespace)
		}
	}
	n := &node{name: name}
	p.named[name] = n
	p.early = append(p.early, use{n, v})
	return n, p.keep(v, name)
}

func (p *parser) union(v *jsontree.Value, namespace string) (*node, error) {
	n := &node{kind: kindUnion}
	seen := map[string]bool{}
	for i := range v.Items {
		item := &v.Items[i]
		branch, err := p.typ(item, namespace)
		switch {
		case err != nil:
			return nil, err
		case branch.kind == kindUnion:
			return nil, p.errorf(item, "a union cannot directly contain a union")
		case seen[branch.label()]:
			return nil, p.errorf(item, "the union contains %q twice", branch.label())
		}
		seen[branch.label()] = true
		n.branches = append(n.branches, branch)
	}
	return n, nil
}

// attribute returns a required attribute of the given kind.
func (p *parser) attribute(v *jsontree.Value, key string, want jsontree.Kind) (*jsontree.Value, error) {
	a := v.Get(key)
	if a == nil {
		return nil, p.errorf(v, "%q is missing", key)
	}
	if a.Kind != want {
		return nil, p.errorf(a, "%q must be %s, not %s", key, want, a.Kind)
	}
	return a, nil
}

// nested parses a required attribute that is a type.
func (p *parser) nested(v *jsontree.Value, key, namespace string) (*node, error) {
	a := v.Get(key)
	if a == nil {
		return nil, p.errorf(v, "%q is missing", key)
	}
	return p.typ(a, namespace)
}

func (p *parser) object(v *jsontree.Value, namespace string) (*node, error) {
	t, err := p.attribute(v, "type", jsontree.String)
	if err != nil {
		return nil, err
	}
	n := &node{kind: kindOf(t.Text), props: properties(v, typeAttributes)}
	if t.Text == "error" {
		n.kind, n.isError = kindRecord, true
	}
	switch n.kind {
	case kindUndefined:
		return p.reference(t, namespace)
	case kindRecord, kindEnum, kindFixed:
		return p.definition(n, v, namespace)
	case kindArray:
		n.element, err = p.nested(v, "items", namespace)
	case kindMap:
		n.element, err = p.nested(v, "values", namespace)
	}
	n.logical = logicalOf(n, v)
	return n, err
}

// definition completes a named type and returns the node that its name stands for.
func (p *parser) definition(n *node, v *jsontree.Value, namespace string) (*node, error) {
	if err := p.names(n, v, namespace); err != nil {
		return nil, err
	}
	switch known := p.named[n.name]; {
	case known == nil:
		p.named[n.name] = n
	case known.kind == kindUndefined:
		*known, n = *n, known
	default:
		if err := p.checkVisible(v, n.name, namespace); err != nil {
			return nil, err
		}
		p.repeated = append(p.repeated, use{n, v})
	}
	var err error
	switch n.kind {
	case kindRecord:
		err = p.record(n, v)
	case kindEnum:
		err = p.enum(n, v)
	default:
		err = p.fixed(n, v)
	}
	n.doc, n.logical = docOf(v), logicalOf(n, v)
	return p.named[n.name], err
}

func (p *parser) names(n *node, v *jsontree.Value, namespace string) error {
	name, err := p.attribute(v, "name", jsontree.String)
	if err != nil {
		return err
	}
	if own, ok := v.GetString("namespace"); ok {
		namespace = own
	}
	n.name = qualify(name.Text, namespace)
	if len(n.name) > nameBytesMax {
		return p.errorf(name, "the name has more than %d bytes", nameBytesMax)
	}
	if err := p.checkName(name, n.name.short()); err != nil {
		return err
	}
	if kindOf(string(n.name)).primitive() || strings.HasPrefix(string(n.name), ".") {
		return p.errorf(name, "a type cannot be named %q", n.name)
	}
	aliases, err := p.aliases(v)
	if err != nil {
		return err
	}
	for _, alias := range aliases {
		full := qualify(alias, n.name.namespace())
		if err := p.keep(v, full); err != nil {
			return err
		}
		n.aliases = append(n.aliases, full)
	}
	n.aliases = distinct(n.aliases)
	return p.keep(name, n.name)
}

// checkName applies Java's rule, which allows the letters of all scripts. Namespaces and aliases are
// not checked: connectors derive them from the names of servers and tables.
func (p *parser) checkName(at *jsontree.Value, name string) error {
	valid := name != ""
	for i, r := range name {
		valid = valid && (r == '_' || unicode.IsLetter(r) || i > 0 && unicode.IsDigit(r))
	}
	if !valid {
		return p.errorf(at, "invalid name %.100q; use letters, digits and '_', and do not start with a digit", name)
	}
	return nil
}

func (p *parser) aliases(v *jsontree.Value) ([]string, error) {
	if v.Get("aliases") == nil {
		return nil, nil
	}
	list, err := p.attribute(v, "aliases", jsontree.Array)
	if err != nil {
		return nil, err
	}
	var aliases []string
	for _, item := range list.Items {
		if item.Kind != jsontree.String {
			return nil, p.errorf(&item, "an alias must be a string, not %s", item.Kind)
		}
		aliases = append(aliases, item.Text)
	}
	return distinct(aliases), nil
}

func (p *parser) record(n *node, v *jsontree.Value) error {
	list, err := p.attribute(v, "fields", jsontree.Array)
	if err != nil {
		return err
	}
	n.index = make(map[string]int, len(list.Items))
	n.fields = make([]field, len(list.Items))
	for i := range list.Items {
		item, f := &list.Items[i], &n.fields[i]
		if err := p.field(f, item, n.name.namespace()); err != nil {
			return err
		}
		if _, ok := n.index[f.name]; ok {
			return p.errorf(item, "record %s has two fields named %q", n.name, f.name)
		}
		n.index[f.name] = i
	}
	return nil
}

func (p *parser) field(f *field, v *jsontree.Value, namespace string) error {
	if v.Kind != jsontree.Object {
		return p.errorf(v, "a field must be an object, not %s", v.Kind)
	}
	name, err := p.attribute(v, "name", jsontree.String)
	if err != nil {
		return err
	}
	if err := p.checkName(name, name.Text); err != nil {
		return err
	}
	f.name, f.doc, f.props = name.Text, docOf(v), properties(v, fieldAttributes)
	if f.typ, err = p.nested(v, "type", namespace); err != nil {
		return err
	}
	if order := v.Get("order"); order != nil {
		switch o := strings.ToLower(order.Text); o {
		case "ascending":
		case "descending", "ignore":
			f.order = o
		default:
			return p.errorf(order, `"order" must be "ascending", "descending" or "ignore"`)
		}
	}
	if d := v.Get("default"); d != nil {
		f.fallback = new(defaultOf(f.typ, *d))
	}
	f.aliases, err = p.aliases(v)
	return err
}

func (p *parser) enum(n *node, v *jsontree.Value) error {
	list, err := p.attribute(v, "symbols", jsontree.Array)
	if err != nil {
		return err
	}
	n.props = properties(v, enumAttributes)
	n.index = make(map[string]int, len(list.Items))
	for i, item := range list.Items {
		if item.Kind != jsontree.String {
			return p.errorf(&item, "a symbol must be a string, not %s", item.Kind)
		}
		if err := p.checkName(&item, item.Text); err != nil {
			return err
		}
		if _, ok := n.index[item.Text]; ok {
			return p.errorf(&item, "enum %s has the symbol %q twice", n.name, item.Text)
		}
		n.index[item.Text] = i
		n.symbols = append(n.symbols, item.Text)
	}
	if symbol, ok := v.GetString("default"); ok {
		if _, ok := n.index[symbol]; !ok {
			return p.errorf(v.Get("default"), "the default %.100q is not a symbol of enum %s", symbol, n.name)
		}
		n.fallback = symbol
	}
	return nil
}

// fixedBytesMax bounds the size of a fixed type, far above that of any record.
const fixedBytesMax = 1 << 27

func (p *parser) fixed(n *node, v *jsontree.Value) error {
	size, err := p.attribute(v, "size", jsontree.Number)
	if err != nil {
		return err
	}
	if n.size, err = strconv.Atoi(size.Text); err != nil || n.size < 0 || n.size > fixedBytesMax {
		return p.errorf(size, `"size" must be an integer from 0 to %d`, fixedBytesMax)
	}
	return nil
}

func docOf(v *jsontree.Value) *jsontree.Value {
	if doc := v.Get("doc"); doc != nil && doc.Kind == jsontree.String {
		return new(*doc)
	}
	return nil
}

func properties(v *jsontree.Value, attributes []string) (props []jsontree.Value) {
	for _, m := range v.Items {
		if !slices.Contains(attributes, m.Key) {
			props = append(props, respell(m))
		}
	}
	return props
}

// distinct removes repetitions and keeps the order.
func distinct[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(list, func(x T) bool {
		repeated := seen[x]
		seen[x] = true
		return repeated
	})
}
