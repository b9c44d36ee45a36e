package transforms

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/tasklog"
	"github.com/moldau/moldau/internal/connect/transforms"
	"github.com/moldau/moldau/internal/connect/values"
)

const placementSetting = "table.fields.additional.placement"

// OutboxSettings are those of [NewOutbox].
var OutboxSettings = connect.Settings{
	{Name: "table.field.event.id", Default: "id", Doc: "The column for the header `id`."},
	{Name: "table.field.event.key", Default: "aggregateid", Doc: "The column for the key."},
	{Name: "table.field.event.payload", Default: "payload", Doc: "The column for the value."},
	{Name: "table.field.event.timestamp", Doc: "The column for the timestamp. By default it is the time of capture."},
	{Name: placementSetting, Type: connect.SettingList, Doc: "Further columns, each as `COLUMN:PLACE` or `COLUMN:PLACE:NAME`. The place is `header`, `envelope` or `partition`."},
	{Name: "table.field.additional.missing", Type: connect.SettingBoolean, Default: "true", Doc: "Fail if such a column is missing, instead of leaving it out."},
	{Name: "table.expand.json.payload", Type: connect.SettingBoolean, Default: "false", Doc: "Turn a payload that is a JSON object into a struct."},
	{Name: "table.json.payload.null.behavior", Default: "ignore", OneOf: []string{"ignore"}, Doc: "Fields of that object that are null are left out."},
	{Name: "table.op.invalid.behavior", Default: "warn", OneOf: []string{"warn", "error", "fatal"}, Doc: "Whether an update of the table is logged and dropped, or is an error (`fatal`)."},
	{Name: "route.by.field", Default: "aggregatetype", Doc: "The column that decides the topic."},
	{Name: "route.topic.regex", Default: "(?<routedByValue>.*)", Doc: "A regular expression for that column's value."},
	{Name: "route.topic.replacement", Default: "outbox.event.${routedByValue}", Doc: "The topic for a value that matches. Any other value is itself the topic."},
	{Name: "route.tombstone.on.empty.payload", Type: connect.SettingBoolean, Default: "false", Doc: "Write a tombstone for a payload that is null or empty."},
}

type outbox struct {
	cfg        connect.Config
	rename     transforms.Renamer
	placements []placement
	// recent has the latest derived schemas, so that equal ones share an address.
	recent []*connect.Schema
}

type placement struct{ column, place, name string }

var placementForm = regexp.MustCompile(`^([^:]+):(header|envelope|partition)(?::([^:]+))?$`)

// NewOutbox returns EventRouter.
func NewOutbox(cfg connect.Config) (connect.Transform, error) {
	o := &outbox{cfg: cfg}
	fields := map[string]bool{"payload": true} // of the envelope
	for _, entry := range cfg.List(placementSetting) {
		match := placementForm.FindStringSubmatch(entry)
		if match == nil {
			return nil, &connect.SettingError{Name: placementSetting, Err: fmt.Errorf("%q is not a column followed by :header, :envelope or :partition", entry)}
		}
		p := placement{column: match[1], place: match[2], name: cmp.Or(match[3], match[1])}
		if p.place == "envelope" {
			if fields[p.name] {
				return nil, &connect.SettingError{Name: placementSetting, Err: fmt.Errorf("the envelope would have two fields %q; rename one with COLUMN:envelope:NAME", p.name)}
			}
			fields[p.name] = true
		}
		o.placements = append(o.placements, p)
	}
	var err error
	o.rename, err = transforms.NewRenamer(cfg, "route.topic.")
	return o, errors.Join(err, refuse(cfg, map[string]string{
		"table.field.event.schema.version":        "put the column in a header with " + placementSetting,
		"table.json.payload.empty.array.behavior": "remove it: an empty array is one of strings",
		"tracing.span.context.field":              "put the column in a header with " + placementSetting,
	}))
}

func (o *outbox) Apply(ctx context.Context, r *connect.Record) (bool, error) {
	envelope := envelopeOf(r)
	if envelope == nil {
		return r.Value.Value != nil, nil
	}
	row, ok := envelope.Get("after").(*connect.Struct)
	switch updated := envelope.Get("op") == "u"; {
	case updated && o.cfg["table.op.invalid.behavior"] == "fatal":
		return false, errors.New("a row of the outbox table was updated; only insert into it, or set table.op.invalid.behavior=warn")
	case updated:
		tasklog.From(ctx).Warn("an update of an outbox table is dropped", "topic", r.Topic)
		return false, nil
	case !ok:
		return false, nil
	}
	id, idErr := o.column(row, "table.field.event.id")
	key, keyErr := o.column(row, "table.field.event.key")
	route, routeErr := o.column(row, "route.by.field")
	if routeErr == nil && route.Value == nil {
		routeErr = fmt.Errorf("column %q is null, so the event has no topic", o.cfg["route.by.field"])
	}
	if err := cmp.Or(idErr, keyErr, routeErr, o.setTimestamp(r, envelope, row)); err != nil {
		return false, err
	}
	addHeaders(r, connect.Header{Key: "id", Value: id})
	r.Key, r.Topic, r.Partition = key, route.String(), nil
	if err := o.setValue(r, row); err != nil {
		return false, err
	}
	r.Topic, _ = o.rename(r.Topic)
	return true, nil
}

func (o *outbox) column(row *connect.Struct, setting string) (connect.Data, error) {
	return fieldOf(row, o.cfg[setting], setting)
}

func (o *outbox) setTimestamp(r *connect.Record, envelope, row *connect.Struct) (err error) {
	const setting = "table.field.event.timestamp"
	d, _ := fieldOf(envelope, "ts_ms", setting)
	if o.cfg[setting] != "" {
		d, err = o.column(row, setting)
	}
	switch value := d.Value.(type) {
	case time.Time:
		r.Timestamp = value
	case string:
		if r.Timestamp, err = time.Parse(time.RFC3339Nano, value); err != nil {
			return fmt.Errorf("column %q is not a timestamp; correct %s", o.cfg[setting], setting)
		}
	case int64:
		perMilli := map[string]int64{"io.debezium.time.MicroTimestamp": 1e3, "io.debezium.time.NanoTimestamp": 1e6}[d.Schema.Name]
		r.Timestamp = time.UnixMilli(value / max(perMilli, 1))
	}
	return err
}

// setValue also places the additional columns. r.Topic is still the value of route.by.field.
func (o *outbox) setValue(r *connect.Record, row *connect.Struct) error {
	payload, err := o.column(row, "table.field.event.payload")
	if err != nil {
		return err
	}
	text, isText := payload.Value.(string)
	empty := payload.Value == nil || isText && text == ""
	if isText && o.cfg.Bool("table.expand.json.payload") {
		if payload, err = expand(payload); err != nil {
			return fmt.Errorf("expanding the payload: %w; change it, or set table.expand.json.payload=false", err)
		}
	}
	name := strings.TrimSuffix(row.Schema.Name, ".Value") + "." + r.Topic + ".Value"
	wrapper := &connect.Struct{Schema: &connect.Schema{Type: connect.TypeStruct, Name: name, Fields: []connect.Field{{Name: "payload", Schema: payload.Schema}}},
		Values: []any{payload.Value}}
	for _, p := range o.placements {
		if err := o.place(r, wrapper, row, p); err != nil {
			return err
		}
	}
	switch {
	case empty && o.cfg.Bool("route.tombstone.on.empty.payload"):
		r.Value = connect.Data{}
	case len(wrapper.Values) > 1:
		r.Value = connect.Data{Schema: o.shared(wrapper.Schema), Value: wrapper}
	default:
		r.Value = connect.Data{Schema: o.shared(payload.Schema), Value: payload.Value}
	}
	return nil
}

func (o *outbox) place(r *connect.Record, wrapper, row *connect.Struct, p placement) error {
	d, err := fieldOf(row, p.column, placementSetting)
	switch {
	case err != nil && o.cfg.Bool("table.field.additional.missing"):
		return err
	case err != nil:
	case p.place == "header":
		addHeaders(r, connect.Header{Key: p.name, Value: d})
	case p.place == "envelope":
		wrapper.Schema.Fields, wrapper.Values = append(wrapper.Schema.Fields, connect.Field{Name: p.name, Schema: d.Schema}), append(wrapper.Values, d.Value)
	case d.Value != nil:
		n, err := strconv.ParseUint(d.String(), 10, 31)
		if err != nil {
			return fmt.Errorf("column %q has a %s that is not the number of a partition", p.column, values.TypeName(d.Value))
		}
		r.Partition = new(int32(n))
	}
	return nil
}

func (o *outbox) shared(s *connect.Schema) *connect.Schema {
	const remembered = 16
	if i := slices.IndexFunc(o.recent, s.Equal); i >= 0 {
		return o.recent[i]
	}
	o.recent = append(o.recent[max(len(o.recent)-remembered, 0):], s)
	return s
}
