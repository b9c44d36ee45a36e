package transforms

import (
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/values"
)

func headerPlugins() []connect.Plugin {
	return append(keyAndValue("HeaderFrom", "Copies or moves fields of the SIDE to headers.", connect.Settings{
		requiredList("fields", "The fields to copy or move."),
		requiredList("headers", "The names of the headers, one for each field and in the same order."),
		{Name: "operation", Required: true, OneOf: []string{"move", "copy"}, Doc: "Whether the fields are removed (move) or kept (copy)."},
		values.DefaultsSetting,
	}, newHeaderFrom), connect.Plugin{
		Class: kafka + "InsertHeader",
		Doc:   "Adds a header with a fixed value.",
		Settings: connect.Settings{
			{Name: "header", Required: true, Doc: "The name of the header."},
			{Name: "value.literal", Doc: "The header's value, which must be set but may be empty. Its type is inferred as by SimpleHeaderConverter."},
		},
		NewTransform: newInsertHeader,
	}, connect.Plugin{
		Class:        kafka + "DropHeaders",
		Doc:          "Removes headers by name.",
		Settings:     connect.Settings{requiredList("headers", "The names of the headers to remove.")},
		NewTransform: newDropHeaders,
	})
}

func newInsertHeader(cfg connect.Config) (connect.Transform, error) {
	literal, set := cfg["value.literal"]
	if !set {
		return nil, settingError("value.literal", "it is required")
	}
	header := connect.Header{Key: cfg["header"], Value: converters.ParseText(literal)}
	return change(func(r *connect.Record) error {
		r.Headers = append(slices.Clip(r.Headers), header)
		return nil
	}), nil
}

func newDropHeaders(cfg connect.Config) (connect.Transform, error) {
	names := cfg.List("headers")
	dropped := func(h connect.Header) bool { return slices.Contains(names, h.Key) }
	return change(func(r *connect.Record) error {
		if slices.ContainsFunc(r.Headers, dropped) {
			r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), dropped)
		}
		return nil
	}), nil
}

func newHeaderFrom(cfg connect.Config) (edit, error) {
	fields, names := cfg.List("fields"), cfg.List("headers")
	if len(fields) != len(names) {
		return nil, settingError("headers", "it has %d elements, but fields has %d; name one header for each field", len(names), len(fields))
	}
	move, defaults := cfg["operation"] == "move", values.DefaultsOf(cfg)
	rest := selection{exclude: fields}
	plans := projections(rest.plan)
	return func(r *connect.Record, d connect.Data) (_ connect.Data, err error) {
		if d.Value == nil {
			return d, errNull
		}
		headers := append(make([]connect.Header, 0, len(r.Headers)+len(fields)), r.Headers...)
		for i, field := range fields {
			value, err := fieldOf(d, field, defaults)
			if err != nil {
				return d, err
			}
			if value.Value == nil && value.Schema != nil && !value.Schema.Optional {
				return d, values.InField(field, values.ErrRequired)
			}
			headers = append(headers, connect.Header{Key: names[i], Value: value})
		}
		switch {
		case move && d.Schema == nil:
			d, err = rest.ofMap(d.Value)
		case move:
			d, err = project(d.Value, plans, defaults)
		}
		if err != nil {
			return d, err
		}
		r.Headers = headers
		return d, nil
	}, nil
}
