package mask

import "github.com/moldau/moldau/internal/schema/jsontree"

// Aliases has the other names of fields, by the name that they have in the data.
type Aliases map[string][]string

// AddAvro adds the aliases in an Avro schema, so that a field keeps its mask when it is renamed. It
// reports whether it could read the schema.
func (a Aliases) AddAvro(schema string) bool {
	const nestingMax = 10_000
	doc, err := jsontree.Parse(schema, jsontree.Options{NestingMax: nestingMax, Comments: true})
	if err == nil {
		a.collect(doc)
	}
	return err == nil
}

func (a Aliases) collect(v *jsontree.Value) {
	if name, ok := v.GetString("name"); ok && v.Get("aliases") != nil {
		for _, alias := range v.Get("aliases").Items {
			a[name] = append(a[name], alias.Text)
		}
	}
	for i := range v.Items {
		a.collect(&v.Items[i])
	}
}

// With returns p for data whose fields have aliases, which must no longer change.
func (p Part) With(aliases Aliases) Part {
	p.root.aliases = aliases
	return p
}
