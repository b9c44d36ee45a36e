package transforms

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/tasklog"
	"github.com/moldau/moldau/internal/connect/values"
)

// UnwrapSettings are those of [NewUnwrap].
var UnwrapSettings = connect.Settings{
	{Name: "delete.tombstone.handling.mode", OneOf: []string{"tombstone", "delete-to-tombstone", "drop", "rewrite", "rewrite-with-tombstone"},
		Doc: "What becomes of a delete: one tombstone (`tombstone`, the default, and `delete-to-tombstone`), nothing, or the old row with `__deleted` set to `true`, without or with a tombstone. It takes precedence over the next two, which are Debezium 2's."},
	{Name: "delete.handling.mode", OneOf: []string{"drop", "rewrite", "none"},
		Doc: "Whether a delete is dropped, becomes the old row with `__deleted`, or becomes a tombstone. It is `drop` if only `drop.tombstones` is set."},
	{Name: "drop.tombstones", Type: connect.SettingBoolean, Doc: "Whether the tombstone after a delete is dropped. It is `true` if only `delete.handling.mode` is set."},
	{Name: "add.fields", Type: connect.SettingList, Doc: "Fields of the envelope or its source to add to the row, such as `op,table,source.ts_ms`. `FIELD:NAME` renames one."},
	{Name: "add.fields.prefix", Default: "__", Doc: "The start of the added fields' names."},
	{Name: "add.headers", Type: connect.SettingList, Doc: "Such fields to add as headers."},
	{Name: "add.headers.prefix", Default: "__", Doc: "The start of the added headers' names."},
	{Name: "route.by.field", Doc: "A field of the row whose value is the topic."},
	values.DefaultsSetting,
}

type unwrap struct {
	mode            deleteMode
	route           string
	defaults        values.Defaults
	fields, headers []addition
	schemas         values.Cache[*connect.Schema, *connect.Schema] // by envelope
	deleted         *deletion                                      // the previous record, if it was a delete
}

// A deletion is what the tombstone after a delete takes from it.
type deletion struct {
	topic    string
	key      connect.Data
	routedTo string
	headers  []connect.Header
}

// A deleteMode is what becomes of a delete and its tombstone, in the terms of Debezium 2.
type deleteMode struct {
	deletes        string // drop, rewrite, or none for a null value
	keepTombstones bool
}

var deleteModes = map[string]deleteMode{
	"tombstone":              {deletes: "none"},
	"delete-to-tombstone":    {deletes: "none"},
	"drop":                   {deletes: "drop"},
	"rewrite":                {deletes: "rewrite"},
	"rewrite-with-tombstone": {deletes: "rewrite", keepTombstones: true},
}

func deleteModeOf(cfg connect.Config) deleteMode {
	mode := cfg["delete.tombstone.handling.mode"]
	if mode != "" || cfg["delete.handling.mode"] == "" && cfg["drop.tombstones"] == "" {
		return deleteModes[cmp.Or(mode, "tombstone")]
	}
	return deleteMode{
		deletes:        cmp.Or(cfg["delete.handling.mode"], "drop"),
		keepTombstones: cfg["drop.tombstones"] != "" && !cfg.Bool("drop.tombstones"),
	}
}

// An addition is a field of the envelope, or of its struct within, under a new name.
type addition struct{ within, field, name string }

// NewUnwrap returns ExtractNewRecordState.
func NewUnwrap(cfg connect.Config) (connect.Transform, error) {
	return &unwrap{
		mode:     deleteModeOf(cfg),
		route:    cfg["route.by.field"],
		defaults: values.DefaultsOf(cfg),
		fields:   additions(cfg, "add.fields"),
		headers:  additions(cfg, "add.headers"),
	}, refuse(cfg, map[string]string{"drop.fields.header.name": "use ReplaceField"})
}

func additions(cfg connect.Config, setting string) (list []addition) {
	for _, entry := range cfg.List(setting) {
		path, name, _ := strings.Cut(entry, ":")
		a := addition{within: "source", field: path, name: cfg[setting+".prefix"] + cmp.Or(name, strings.ReplaceAll(path, ".", "_"))}
		switch within, field, nested := strings.Cut(path, "."); {
		case nested:
			a.within, a.field = within, field
		case slices.Contains([]string{"op", "ts_ms", "ts_us", "ts_ns"}, path):
			a.within = ""
		case slices.Contains([]string{"id", "total_order", "data_collection_order"}, path):
			a.within = "transaction"
		}
		list = append(list, a)
	}
	return list
}

func (a addition) of(envelope *connect.Struct, setting string) (connect.Data, error) {
	if a.within == "" {
		return fieldOf(envelope, a.field, setting)
	}
	parent, err := fieldOf(envelope, a.within, setting)
	if err != nil {
		return parent, err
	}
	s, ok := parent.Value.(*connect.Struct)
	if ok {
		return fieldOf(s, a.field, setting)
	}
	d, err := fieldOf(connect.NewStruct(parent.Schema), a.field, setting)
	if err == nil {
		d.Schema = optional(d.Schema)
	}
	return d, err
}

func (u *unwrap) Apply(ctx context.Context, r *connect.Record) (bool, error) {
	envelope, previous := envelopeOf(r), u.deleted
	u.deleted = nil
	switch {
	case r.Value.Value == nil:
		return u.tombstone(r, previous), nil
	case envelope == nil:
		return true, nil
	case envelope.Get("op") == "d":
		return u.delete(r, envelope)
	case envelope.Get("op") == "t":
		tasklog.From(ctx).Error("ExtractNewRecordState drops a truncation, so a copy keeps the table's old rows", "topic", r.Topic)
	}
	row, ok := envelope.Get("after").(*connect.Struct)
	if !ok {
		return false, nil
	}
	headers, err := u.describe(r, envelope, row)
	if err != nil {
		return false, err
	}
	addHeaders(r, headers...)
	r.Value, err = u.flatten(envelope, row, false)
	return true, err
}

func (u *unwrap) delete(r *connect.Record, envelope *connect.Struct) (keep bool, err error) {
	row, ok := envelope.Get("before").(*connect.Struct)
	if !ok {
		return false, nil
	}
	d := &deletion{topic: r.Topic, key: r.Key}
	if d.headers, err = u.describe(r, envelope, row); err != nil {
		return false, err
	}
	d.routedTo, u.deleted = r.Topic, d
	addHeaders(r, d.headers...)
	r.Value = connect.Data{}
	if u.rewrites() {
		r.Value, err = u.flatten(envelope, row, true)
	}
	return u.mode.deletes != "drop", err
}

// tombstone reports whether to keep one. previous is nil unless the record before it was a delete.
func (u *unwrap) tombstone(r *connect.Record, previous *deletion) bool {
	if previous == nil || previous.topic != r.Topic || !previous.key.Equal(r.Key) {
		// Compaction may have removed the delete, which would have become a tombstone.
		return u.mode.keepTombstones || u.mode.deletes == "none"
	}
	r.Topic = previous.routedTo
	addHeaders(r, previous.headers...)
	return u.mode.keepTombstones
}

func (u *unwrap) rewrites() bool { return u.mode.deletes == "rewrite" }

// describe sets the record's topic, and returns the headers to add.
func (u *unwrap) describe(r *connect.Record, envelope, row *connect.Struct) (headers []connect.Header, _ error) {
	if u.route != "" {
		topic, err := fieldOf(row, u.route, "route.by.field")
		if err != nil {
			return nil, err
		} else if topic.Value != nil {
			r.Topic = topic.String()
		}
	}
	for _, a := range u.headers {
		d, err := a.of(envelope, "add.headers")
		if err != nil {
			return nil, err
		}
		headers = append(headers, connect.Header{Key: a.name, Value: d})
	}
	return headers, nil
}

func (u *unwrap) flatten(envelope, row *connect.Struct, deleted bool) (connect.Data, error) {
	schema, known := u.schemas.Get(envelope.Schema)
	if !known {
		var err error
		if schema, err = u.flatSchema(envelope, row.Schema); err != nil {
			return connect.Data{}, err
		}
		u.schemas.Put(envelope.Schema, schema, 100*len(schema.Fields))
	}
	flat := &connect.Struct{Schema: schema, Values: make([]any, len(row.Values), len(schema.Fields))}
	for i := range row.Values {
		flat.Values[i] = u.defaults.Field(row, i)
	}
	if u.rewrites() {
		flat.Values = append(flat.Values, strconv.FormatBool(deleted))
	}
	for _, a := range u.fields {
		d, _ := a.of(envelope, "add.fields") // flatSchema has found the field
		flat.Values = append(flat.Values, d.Value)
	}
	return connect.Data{Schema: schema, Value: flat}, nil
}

func (u *unwrap) flatSchema(envelope *connect.Struct, row *connect.Schema) (*connect.Schema, error) {
	flat := *row
	flat.Optional, flat.Fields = false, slices.Clone(row.Fields)
	if u.rewrites() {
		flat.Fields = append(flat.Fields, connect.Field{Name: "__deleted", Schema: &connect.Schema{Type: connect.TypeString, Optional: true}})
	}
	for _, a := range u.fields {
		d, err := a.of(envelope, "add.fields")
		if err != nil {
			return nil, err
		}
		flat.Fields = append(flat.Fields, connect.Field{Name: a.name, Schema: optional(d.Schema)})
	}
	for i := len(row.Fields); i < len(flat.Fields); i++ {
		if name := flat.Fields[i].Name; flat.FieldIndex(name) < i {
			return nil, fmt.Errorf("the row would have two fields %q; rename the column, or the field in add.fields", name)
		}
	}
	return &flat, nil
}
