package avro

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// A model is a schema that can be changed at random: a few named types, which may refer to each
// other in any way, and a root.
type model struct {
	*rand.Rand
	named []*named
	root  *typ
}

type typ struct {
	kind  string // that of a primitive, "array", "map", "union", or "" for a named type
	props []string
	parts []*typ
	named *named
}

type named struct {
	kind, name, namespace string
	aliases, props        []string
	fields                []*field
	symbols               []string
	fallback              string
	size                  int
}

type field struct {
	name, fallback string
	typ            *typ
	aliases, props []string
}

// The pools are small, so that names often collide.
var (
	primitives = []string{"null", "boolean", "int", "long", "float", "double", "bytes", "string"}
	typeNames  = []string{"A", "B", "C", "D", "E"}
	namespaces = []string{"x", "x", "y", "x.y", "db-1.public"}
	fieldNames = []string{"a", "b", "c", "d", "e", "f", "größe"}
	symbols    = []string{"P", "Q", "R", "S"}
	// A default need not fit its field: registries hold such schemas, and only its presence counts.
	values = []string{`null`, `0`, `-0`, `1.50`, `1e7`, `-2.5E-4`, `0.001`, `9223372036854775807`, `true`, `"1.5"`, `"NaN"`,
		`[1.0,{"z":1,"a":"\u00ff\u001f\/\t\"😀"}]`, `{}`}
	logicalTypes = map[string][]string{
		"int":    {`"logicalType":"date"`, `"logicalType":"time-millis"`},
		"long":   {`"logicalType":"timestamp-millis"`, `"logicalType":"timestamp-micros"`, `"logicalType":"date"`},
		"string": {`"logicalType":"uuid"`, `"avro.java.string":"String"`},
		"bytes":  {`"scale":2,"logicalType":"decimal","precision":9`, `"logicalType":"decimal","precision":4`, `"logicalType":"decimal"`},
	}
)

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (m *model) oneIn(n int) bool { return m.IntN(n) == 0 }

func newModel(seed uint64) *model {
	m := &model{Rand: rand.New(rand.NewPCG(seed, 1))}
	for i := range 1 + m.IntN(5) {
		n := &named{kind: pick(m.Rand, []string{"record", "record", "record", "enum", "fixed"}), size: 1 + m.IntN(2), props: m.props()}
		if i == 0 {
			n.kind = "record"
		}
		m.named = append(m.named, n)
		m.rename(n)
	}
	if m.oneIn(4) {
		m.dropNamespaces()
	}
	for _, n := range m.named {
		for range 1 + m.IntN(4) {
			m.grow(n)
		}
	}
	if m.root = (&typ{named: m.named[0]}); m.oneIn(5) {
		m.root = m.typ(0)
	}
	return m
}

// dropNamespaces moves all types to the null namespace. A model does not mix that with others,
// from within which it cannot be named reliably.
func (m *model) dropNamespaces() {
	for i, n := range m.named {
		n.name, n.namespace = typeNames[i], ""
	}
}

func (n *named) fullName() string { return strings.TrimPrefix(n.namespace+"."+n.name, ".") }

// rename gives n a new name, a new namespace or both.
func (m *model) rename(n *named) {
	for {
		next := named{name: n.name, namespace: n.namespace}
		if n.name == "" || m.oneIn(2) {
			next.name = pick(m.Rand, append([]string{"F"}, typeNames...))
		}
		if n.name == "" || n.namespace != "" {
			next.namespace = pick(m.Rand, namespaces)
		}
		if !slices.ContainsFunc(m.named, func(other *named) bool { return other.fullName() == next.fullName() }) {
			n.name, n.namespace = next.name, next.namespace
			return
		}
	}
}

func (m *model) props() (props []string) {
	for _, key := range []string{"z", "connect.name", "doc"} {
		if value := pick(m.Rand, values); m.oneIn(8) {
			props = append(props, fmt.Sprintf("%q:%s", key, value))
		}
	}
	return props
}

func (m *model) typ(depth int) *typ {
	switch n := m.IntN(10); {
	case n < 3:
		return &typ{named: pick(m.Rand, m.named)}
	case n < 5 && depth < 3:
		u := &typ{kind: "union"}
		for range m.IntN(5) {
			u.addBranch(m.typ(depth + 1))
		}
		return u
	case n < 6 && depth < 3:
		return &typ{kind: pick(m.Rand, []string{"array", "map"}), parts: []*typ{m.typ(depth + 1)}, props: m.props()}
	}
	t := &typ{kind: pick(m.Rand, primitives), props: m.props()}
	if logical := logicalTypes[t.kind]; logical != nil && m.oneIn(3) {
		t.props = append(t.props, pick(m.Rand, logical))
	}
	return t
}

func (u *typ) addBranch(t *typ) {
	if t.kind != "union" && !slices.ContainsFunc(u.parts, func(b *typ) bool { return b.kind == t.kind && b.named == t.named }) {
		u.parts = append(u.parts, t)
	}
}

func (m *model) freeFieldName(n *named) (string, bool) {
	name := pick(m.Rand, fieldNames)
	return name, !slices.ContainsFunc(n.fields, func(f *field) bool { return f.name == name })
}

// grow tries to add a field or a symbol.
func (m *model) grow(n *named) {
	if symbol := pick(m.Rand, symbols); n.kind == "enum" && !slices.Contains(n.symbols, symbol) {
		if n.symbols = append(n.symbols, symbol); m.oneIn(4) {
			n.fallback = symbol
		}
	}
	if name, free := m.freeFieldName(n); n.kind == "record" && free {
		f := &field{name: name, typ: m.typ(0), props: m.props()}
		if m.oneIn(2) {
			f.fallback = pick(m.Rand, values)
		}
		if m.oneIn(10) {
			f.props = append(f.props, `"order":`+pick(m.Rand, []string{`"ascending"`, `"DESCENDING"`, `"ignore"`}))
		}
		n.fields = append(n.fields, f)
	}
}

// mutate makes one change of the kind that evolves a schema, compatible or not.
func (m *model) mutate() {
	n := pick(m.Rand, append([]*named{m.named[0]}, m.named...))
	switch choice := m.IntN(10); {
	case choice == 0:
		old := pick(m.Rand, []string{n.fullName(), n.name})
		if m.rename(n); !m.oneIn(3) {
			n.aliases = append(n.aliases, old)
		}
	case choice == 1 && m.root.named == nil:
		m.root = m.changed(m.root)
	case choice <= 2:
		m.grow(n)
	case n.kind == "fixed":
		n.size = 1 + m.IntN(2)
	case n.kind == "enum" && len(n.symbols) > 1:
		if n.symbols, n.fallback = n.symbols[1:], ""; m.oneIn(2) {
			n.fallback = n.symbols[0]
		}
	case len(n.fields) > 0:
		m.mutateField(n, m.IntN(len(n.fields)))
	}
}

func (m *model) mutateField(n *named, i int) {
	switch f := n.fields[i]; m.IntN(9) {
	case 0:
		n.fields = slices.Delete(n.fields, i, i+1)
	case 1:
		n.fields[0], n.fields[i] = f, n.fields[0]
	case 2:
		f.fallback = pick(m.Rand, []string{"", "null"})
	case 3:
		if name, free := m.freeFieldName(n); free {
			f.name, f.aliases = name, append(f.aliases, pick(m.Rand, []string{f.name, f.name, "other"}))
		}
	case 4:
		f.aliases = append(f.aliases, pick(m.Rand, fieldNames))
	default:
		f.typ = m.changed(f.typ)
	}
}

func (m *model) changed(t *typ) *typ {
	switch choice := m.IntN(4); {
	case t.kind == "union":
		return m.changedUnion(t)
	case choice == 0:
		u := &typ{kind: "union"}
		u.addBranch(m.typ(1))
		u.addBranch(t)
		return u
	case len(t.parts) == 1:
		return &typ{kind: t.kind, parts: []*typ{m.changed(t.parts[0])}}
	case t.named == nil && choice > 1:
		i := slices.Index(primitives, t.kind) + 1 + m.IntN(2) // often a promotion
		return &typ{kind: primitives[i%len(primitives)]}
	}
	return m.typ(1)
}

func (m *model) changedUnion(t *typ) *typ {
	parts := slices.Clone(t.parts)
	m.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
	switch choice := m.IntN(4); {
	case choice == 0 || len(parts) == 0:
		parts = append(parts, m.typ(1))
	case choice == 1:
		return parts[0]
	case choice == 2:
		parts = parts[1:]
	default:
		parts[0] = m.changed(parts[0])
	}
	u := &typ{kind: "union"}
	for _, part := range parts {
		u.addBranch(part)
	}
	return u
}

// texts returns the imports of the model, if any, and then its schema, in one of many spellings.
func (m *model) texts() (texts []string) {
	w := speller{m, map[*named]bool{}}
	for _, n := range m.named[1:] {
		if !w.defined[n] && m.oneIn(6) {
			texts = append(texts, w.definition(n, ""))
		}
	}
	return append(texts, w.typ(m.root, ""))
}

type speller struct {
	*model
	defined map[*named]bool
}

func (w speller) object(members ...string) string {
	w.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
	return "{ " + strings.Join(members, ", ") + " }"
}

func quoted(key string, list []string) string {
	return fmt.Sprintf(`%q:["%s"]`, key, strings.Join(list, `","`))
}

func (w speller) typ(t *typ, namespace string) string {
	var parts []string
	for _, part := range t.parts {
		parts = append(parts, w.typ(part, namespace))
	}
	members := append([]string{`"type":"` + t.kind + `"`}, t.props...)
	switch {
	case t.named != nil && !w.defined[t.named]:
		return w.definition(t.named, namespace)
	case t.named != nil && t.named.namespace == namespace && w.oneIn(2):
		return `"` + t.named.name + `"`
	case t.named != nil:
		return `"` + t.named.fullName() + `"`
	case t.kind == "union":
		return "[" + strings.Join(parts, ", ") + "]"
	case t.kind == "array":
		members = append(members, `"items":`+parts[0])
	case t.kind == "map":
		members = append(members, `"values":`+parts[0])
	case len(t.props) == 0 && !w.oneIn(5):
		return `"` + t.kind + `"`
	}
	return w.object(members...)
}

func (w speller) definition(n *named, namespace string) string {
	w.defined[n] = true
	members := append([]string{`"type":"` + n.kind + `"`}, n.props...)
	switch {
	case w.oneIn(3):
		members = append(members, `"name":"`+n.fullName()+`"`)
	case n.namespace == namespace && w.oneIn(2):
		members = append(members, `"name":"`+n.name+`"`)
	default:
		members = append(members, `"name":"`+n.name+`"`, `"namespace":"`+n.namespace+`"`)
	}
	if len(n.aliases) > 0 {
		members = append(members, quoted("aliases", n.aliases))
	}
	if n.fallback != "" {
		members = append(members, `"default":"`+n.fallback+`"`)
	}
	switch n.kind {
	case "fixed":
		return w.object(append(members, fmt.Sprint(`"size":`, n.size))...)
	case "enum":
		return w.object(append(members, quoted("symbols", n.symbols))...)
	}
	var fields []string
	for _, f := range n.fields {
		fields = append(fields, w.field(f, n.namespace))
	}
	return w.object(append(members, `"fields":[`+strings.Join(fields, ", ")+"]")...)
}

func (w speller) field(f *field, namespace string) string {
	members := append([]string{`"name":"` + f.name + `"`, `"type":` + w.typ(f.typ, namespace)}, f.props...)
	if f.fallback != "" {
		members = append(members, `"default":`+f.fallback)
	}
	if len(f.aliases) > 0 {
		members = append(members, quoted("aliases", f.aliases))
	}
	return w.object(members...)
}

// A pair holds the texts of two schemas, each after its imports.
type pair struct{ reader, writer []string }

// generate returns a schema and a changed version of it. Seeds 2n and 2n+1 differ in which one reads.
func generate(seed int) pair {
	m := newModel(uint64(seed / 2))
	before := m.texts()
	for range 1 + m.IntN(4) {
		m.mutate()
	}
	if seed%2 == 0 {
		return pair{m.texts(), before}
	}
	return pair{before, m.texts()}
}
