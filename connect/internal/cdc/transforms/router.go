package transforms

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/internal/connect/transforms"
	"github.com/moldau/moldau/internal/connect/values"
)

// RouterSettings are those of [NewRouter].
var RouterSettings = connect.Settings{
	{Name: "topic.regex", Required: true, Doc: "A regular expression that must match a topic's whole name. Records of other topics pass unchanged."},
	{Name: "topic.replacement", Required: true, Doc: "The new name, in which `$1` stands for a group of the match."},
	{Name: "key.enforce.uniqueness", Type: connect.SettingBoolean, Default: "true", Doc: "Add a field to the key that identifies the table. Turn it off only if no two tables have the same key."},
	{Name: "key.field.name", Default: "__dbz__physicalTableIdentifier", Doc: "The name of that field."},
	{Name: "key.field.regex", Doc: "A regular expression for the original topic, which is the field's value if it does not match."},
	{Name: "key.field.replacement", Doc: "The field's value for a topic that matches."},
	{Name: "schema.name.adjustment.mode", Default: "none", OneOf: []string{"none", "avro", "avro_unicode"}, Doc: "How the new names of schemas are made valid in Avro, as for the connector."},
}

// router writes the events of several tables to one topic, as if they were of one table.
type router struct {
	topics      transforms.Renamer
	identifiers transforms.Renamer // nil if a table's identifier is its topic
	adjustment  string             // of the names of schemas
	keyField    string             // empty if keys need not be made unique

	// tables has the original topic of each route so far. Without keyField, the identifier is empty,
	// and so is the value if several topics have taken the route.
	tables  map[route]string
	schemas values.Cache[routedSchema, *connect.Schema]
}

// A route is where a table's records go, and what tells them from others there.
type route struct{ topic, identifier string }

type routedSchema struct {
	original *connect.Schema
	name     string
}

// NewRouter returns ByLogicalTableRouter.
func NewRouter(cfg connect.Config) (_ connect.Transform, err error) {
	t := &router{adjustment: cfg["schema.name.adjustment.mode"], tables: map[route]string{}}
	if t.topics, err = transforms.NewRenamer(cfg, "topic."); err != nil || !cfg.Bool("key.enforce.uniqueness") {
		return t, err
	}
	t.keyField = cfg["key.field.name"]
	switch {
	case t.keyField == "":
		err = &connect.SettingError{Name: "key.field.name", Err: errors.New("it is required, unless key.enforce.uniqueness is false")}
	case (cfg["key.field.regex"] == "") != (cfg["key.field.replacement"] == ""):
		err = &connect.SettingError{Name: "key.field.replacement", Err: errors.New("set both it and key.field.regex, or neither")}
	case cfg["key.field.regex"] != "":
		t.identifiers, err = transforms.NewRenamer(cfg, "key.field.")
	}
	return t, err
}

func (t *router) Apply(_ context.Context, r *connect.Record) (bool, error) {
	topic, matches := t.topics(r.Topic)
	if !matches {
		return true, nil
	}
	to := route{topic: topic, identifier: t.identifierOf(r.Topic)}
	shared, err := t.claim(to, r.Topic)
	if err != nil {
		return false, err
	}
	envelope := envelopeOf(r)
	if envelope != nil && envelope.Get("op") == "t" && shared {
		return false, fmt.Errorf("the table of %s was truncated, which in %s would remove the rows of the other tables too; "+
			"delete its rows from the copies, and set skipped.operations=t", r.Topic, topic)
	}
	key, err := t.routeKey(r.Key, to)
	if err != nil {
		return false, err
	}
	r.Topic, r.Key = topic, key
	if envelope != nil {
		r.Value = t.routeEnvelope(envelope, topic)
	}
	return true, nil
}

func (t *router) identifierOf(topic string) string {
	if t.keyField == "" {
		return ""
	}
	if t.identifiers != nil {
		topic, _ = t.identifiers(topic)
	}
	return topic
}

// claim records that a table takes a route, and reports whether the topic is meant for, or known to
// have, other tables too.
func (t *router) claim(to route, table string) (shared bool, _ error) {
	first, taken := t.tables[to]
	switch {
	case !taken:
		t.tables[to] = table
	case first != table && t.keyField != "":
		return true, fmt.Errorf("%s and %s both get the identifier %q in %s, so their rows would be merged; correct key.field.regex", first, table, to.identifier, to.topic)
	case first != table:
		t.tables[to] = ""
	}
	return t.keyField != "" || t.tables[to] == "", nil
}

func (t *router) routeKey(key connect.Data, to route) (connect.Data, error) {
	switch v := key.Value.(type) {
	case *connect.Struct:
		return t.routeStructKey(v, to)
	case map[string]any:
		if t.keyField != "" && key.Schema == nil {
			return t.routeMapKey(v, to)
		}
	}
	if key.Value != nil && t.keyField != "" {
		return key, fmt.Errorf("the key is of type %s, so %s cannot be added; route before the key is extracted, or set key.enforce.uniqueness=false",
			values.TypeName(key.Value), t.keyField)
	}
	return key, nil
}

func (t *router) errKeyField() error {
	return fmt.Errorf("the key has a field %q already; set key.field.name to another name", t.keyField)
}

func (t *router) routeMapKey(key map[string]any, to route) (connect.Data, error) {
	if _, taken := key[t.keyField]; taken {
		return connect.Data{}, t.errKeyField()
	}
	routed := map[string]any{t.keyField: to.identifier}
	maps.Copy(routed, key)
	return connect.Data{Value: routed}, nil
}

func (t *router) routeStructKey(key *connect.Struct, to route) (connect.Data, error) {
	routed := &connect.Struct{Values: key.Values}
	if t.keyField != "" {
		if key.Schema.FieldIndex(t.keyField) >= 0 {
			return connect.Data{}, t.errKeyField()
		}
		routed.Values = append(slices.Clip(key.Values), to.identifier)
	}
	routed.Schema = t.renamed(key.Schema, to.topic+".Key", func(s *connect.Schema) {
		if t.keyField != "" {
			s.Fields = append(s.Fields, connect.Field{Name: t.keyField, Schema: &connect.Schema{Type: connect.TypeString}})
		}
	})
	return connect.Data{Schema: routed.Schema, Value: routed}, nil
}

// routeEnvelope names the schemas of the event and its rows after the topic.
func (t *router) routeEnvelope(envelope *connect.Struct, topic string) connect.Data {
	isRow := func(f connect.Field) bool { return f.Name == "before" || f.Name == "after" }
	schema := t.renamed(envelope.Schema, topic+".Envelope", func(s *connect.Schema) {
		for i, f := range s.Fields {
			if isRow(f) {
				s.Fields[i].Schema = t.renamed(f.Schema, topic+".Value", func(*connect.Schema) {})
			}
		}
	})
	routed := &connect.Struct{Schema: schema, Values: slices.Clone(envelope.Values)}
	for i, f := range schema.Fields {
		if row, ok := routed.Values[i].(*connect.Struct); ok && isRow(f) {
			routed.Values[i] = &connect.Struct{Schema: f.Schema, Values: row.Values}
		}
	}
	return connect.Data{Schema: schema, Value: routed}
}

// renamed returns a copy of a struct's schema with another name. edit completes it when it is made.
func (t *router) renamed(original *connect.Schema, name string, edit func(*connect.Schema)) *connect.Schema {
	id := routedSchema{original: original, name: name}
	s, ok := t.schemas.Get(id)
	if !ok {
		s = new(*original)
		s.Name, s.Fields = cdc.SchemaName(t.adjustment, name), slices.Clone(original.Fields)
		edit(s)
		t.schemas.Put(id, s, 100*len(s.Fields))
	}
	return s
}
