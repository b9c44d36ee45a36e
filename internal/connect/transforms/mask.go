package transforms

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func maskFieldPlugins() []connect.Plugin {
	return keyAndValue("MaskField", "Overwrites fields of the SIDE with zero, false, an empty value or a replacement.", connect.Settings{
		requiredList("fields", "The fields to mask. A field that is null stays null."),
		{Name: "replacement", Doc: "The value to use instead of an empty one. The fields must then be strings or numbers."},
		values.DefaultsSetting,
	}, newMaskField)
}

func newMaskField(cfg connect.Config) (edit, error) {
	fields, replacement, defaults := cfg.List("fields"), cfg["replacement"], values.DefaultsOf(cfg)
	plans := projections(func(from *connect.Schema) (*projection, error) {
		p := &projection{schema: from, sources: make([]source, len(from.Fields))}
		for i, f := range from.Fields {
			if p.sources[i].index = i; slices.Contains(fields, f.Name) {
				p.sources[i].convert = func(v any) (any, error) { return mask(f.Schema, v, replacement) }
			}
		}
		return p, nil
	})
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		if d.Schema != nil {
			return project(d.Value, plans, defaults)
		}
		return editMap(d.Value, func(m map[string]any) (err error) {
			for _, name := range fields {
				if m[name], err = mask(nil, m[name], replacement); err != nil {
					return values.InField(name, err)
				}
			}
			return nil
		})
	}, nil
}

// mask returns a value of v's type that says nothing about v. s may be nil.
func mask(s *connect.Schema, v any, replacement string) (any, error) {
	switch v.(type) {
	case nil:
		return nil, nil
	case string:
		return replacement, nil
	case int8, int16, int32, int64, float32, float64, connect.Decimal:
		return maskNumber(s, values.TypeOf(v), replacement)
	}
	if replacement != "" {
		return nil, fmt.Errorf("a value of type %s cannot be masked with a replacement; use a MaskField without one", values.TypeName(v))
	}
	switch v.(type) {
	case bool:
		return false, nil
	case time.Time:
		return time.UnixMilli(0).UTC(), nil
	case []any:
		return []any{}, nil
	case map[string]any:
		return map[string]any{}, nil
	case []connect.Entry:
		return []connect.Entry{}, nil
	}
	return nil, fmt.Errorf("a value of type %s cannot be masked; exclude it with ReplaceField", values.TypeName(v))
}

// maskNumber returns the replacement, or 0, as a number of type t, which is empty for a decimal.
func maskNumber(s *connect.Schema, t connect.Type, replacement string) (_ any, err error) {
	var d connect.Decimal
	switch {
	case replacement == "" && t != "":
		return castInt(0, t)
	case replacement != "":
		if d, err = values.ParseDecimal(replacement); err != nil {
			return nil, errors.New("the field is a number, but the replacement is not")
		}
	}
	if t != "" {
		return castDecimal(d, t)
	}
	scale := d.Scale
	if s != nil {
		if scale, err = values.Scale(s); err != nil {
			return nil, err
		}
	}
	d, exact := values.Rescale(d, scale)
	if !exact {
		return nil, fmt.Errorf("the replacement has more digits after the point than the field's scale of %d", scale)
	}
	return d, nil
}
