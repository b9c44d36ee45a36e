package transforms

import (
	"errors"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func insertFieldPlugins() []connect.Plugin {
	const suffix = " End the name with ! to make the field required."
	return keyAndValue("InsertField", "Adds fields to the SIDE, with facts about the record or with a fixed text.", connect.Settings{
		{Name: "topic.field", Doc: "The field for the record's topic." + suffix},
		{Name: "partition.field", Doc: "The field for the record's partition." + suffix},
		{Name: "offset.field", Doc: "The field for the record's offset, which only a sink's records have." + suffix},
		{Name: "timestamp.field", Doc: "The field for the record's timestamp." + suffix},
		{Name: "static.field", Doc: "The field for static.value." + suffix},
		{Name: "static.value", Doc: "The text to put in static.field."},
		values.DefaultsSetting,
	}, newInsertField)
}

// An insertion is a field that InsertField adds.
type insertion struct {
	name   string
	schema *connect.Schema
	value  func(*connect.Record) (any, error) // nil if the record has none
}

func insertions(cfg connect.Config) (list []insertion) {
	add := func(setting string, schema *connect.Schema, value func(*connect.Record) (any, error)) {
		name, required := strings.CutSuffix(cfg[setting], "!")
		if !required {
			name = strings.TrimSuffix(name, "?")
		}
		if schema.Optional = !required; name != "" {
			list = append(list, insertion{name, schema, value})
		}
	}
	add("topic.field", &connect.Schema{Type: connect.TypeString}, func(r *connect.Record) (any, error) { return r.Topic, nil })
	add("partition.field", &connect.Schema{Type: connect.TypeInt32}, func(r *connect.Record) (any, error) {
		if r.Partition == nil {
			return nil, nil
		}
		return *r.Partition, nil
	})
	add("offset.field", &connect.Schema{Type: connect.TypeInt64}, func(r *connect.Record) (any, error) {
		if r.Origin.Topic == "" {
			return nil, errors.New("a source's record has no offset yet; remove offset.field")
		}
		return r.Origin.Offset, nil
	})
	add("timestamp.field", connect.TimestampSchema(), func(r *connect.Record) (any, error) {
		if r.Timestamp.IsZero() {
			return nil, nil
		}
		return r.Timestamp.UTC(), nil
	})
	var static any = cfg["static.value"]
	add("static.field", &connect.Schema{Type: connect.TypeString}, func(*connect.Record) (any, error) { return static, nil })
	return list
}

func newInsertField(cfg connect.Config) (edit, error) {
	list, defaults := insertions(cfg), values.DefaultsOf(cfg)
	if len(list) == 0 {
		return nil, settingError("static.field", "nothing is inserted; set it, or topic.field, partition.field, offset.field or timestamp.field")
	}
	if _, set := cfg["static.value"]; !set && cfg["static.field"] != "" {
		return nil, settingError("static.value", "it is required if static.field is set")
	}
	plans := projections(func(from *connect.Schema) (*projection, error) {
		p := &projection{schema: metadataOf(from, connect.TypeStruct)}
		for i, f := range from.Fields {
			p.add(f.Name, f.Schema, source{index: i})
		}
		for _, in := range list {
			p.add(in.name, in.schema, newField)
		}
		return p, nil
	})
	return func(r *connect.Record, d connect.Data) (connect.Data, error) {
		switch {
		case d.Value == nil:
			return d, nil
		case d.Schema == nil:
			return editMap(d.Value, func(m map[string]any) error { return insertInMap(m, list, r) })
		}
		d, err := project(d.Value, plans, defaults)
		if err != nil {
			return d, err
		}
		all := d.Value.(*connect.Struct).Values
		return d, insertInStruct(all[len(all)-len(list):], list, r)
	}, nil
}

func insertInMap(m map[string]any, list []insertion, r *connect.Record) error {
	for _, in := range list {
		v, err := in.value(r)
		if err != nil {
			return err
		}
		if t, ok := v.(time.Time); ok {
			v = t.UnixMilli()
		}
		if v == nil {
			continue
		}
		if old := m[in.name]; old != nil && old != v {
			return values.InField(in.name, errors.New("it has another value already; choose another name, or exclude the field with ReplaceField first"))
		}
		m[in.name] = v
	}
	return nil
}

func insertInStruct(fields []any, list []insertion, r *connect.Record) (err error) {
	for i, in := range list {
		if fields[i], err = in.value(r); err != nil {
			return err
		}
		if fields[i] == nil && !in.schema.Optional {
			return values.InField(in.name, errors.New("the record has no value for it; remove the ! to make it optional"))
		}
	}
	return nil
}
