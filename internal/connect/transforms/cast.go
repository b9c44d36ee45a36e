package transforms

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

var castTypes = []string{"int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string"}

func castPlugins() []connect.Plugin {
	return keyAndValue("Cast", "Casts the SIDE, or fields of it, to another type.", connect.Settings{
		requiredList("spec", "Pairs such as age:int32,price:float64, or one type for the whole key or value. The types are "+
			strings.Join(castTypes, ", ")+"."),
		values.DefaultsSetting,
	}, newCast)
}

func newCast(cfg connect.Config) (edit, error) {
	spec := cfg.List("spec")
	casts := map[string]connect.Type{}
	for _, pair := range spec {
		field, name, hasField := strings.Cut(pair, ":")
		if !hasField {
			name = field
		}
		name = strings.ToLower(strings.TrimSpace(name))
		switch {
		case !slices.Contains(castTypes, name):
			return nil, settingError("spec", "cannot cast to %q; the types are %s", name, strings.Join(castTypes, ", "))
		case !hasField && len(spec) > 1:
			return nil, settingError("spec", "%q casts the whole key or value, so it must stand alone", pair)
		case !hasField:
			return castWhole(connect.Type(name)), nil
		}
		casts[strings.TrimSpace(field)] = connect.Type(name)
	}
	return castFields(casts, values.DefaultsOf(cfg)), nil
}

func castWhole(to connect.Type) edit {
	schemas := bySchema(func(from *connect.Schema) (*connect.Schema, error) {
		s, err := castSchema(from, to)
		if from.Name != connect.LogicalDecimal && !values.IsTemporal(from.Name) {
			s.Name, s.Version, s.Doc, s.Parameters = from.Name, from.Version, from.Doc, from.Parameters
		}
		return s, err
	})
	return func(_ *connect.Record, d connect.Data) (result connect.Data, err error) {
		if d.Value == nil {
			return d, nil
		}
		if d.Schema != nil {
			if result.Schema, err = schemas(d.Schema); err != nil {
				return d, err
			}
		}
		result.Value, err = cast(d.Schema, d.Value, to)
		return result, err
	}
}

func castFields(casts map[string]connect.Type, defaults values.Defaults) edit {
	plans := projections(func(from *connect.Schema) (*projection, error) {
		p := &projection{schema: metadataOf(from, connect.TypeStruct)}
		p.schema.Optional = from.Optional
		for i, f := range from.Fields {
			to, ok := casts[f.Name]
			if !ok {
				p.add(f.Name, f.Schema, source{index: i})
				continue
			}
			schema, err := castSchema(f.Schema, to)
			if err != nil {
				return nil, values.InField(f.Name, err)
			}
			p.add(f.Name, schema, source{i, func(v any) (any, error) { return cast(f.Schema, v, to) }})
		}
		return p, p.keepDefault(from, defaults)
	})
	return func(_ *connect.Record, d connect.Data) (connect.Data, error) {
		switch {
		case d.Value == nil:
			return d, nil
		case d.Schema != nil:
			return project(d.Value, plans, defaults)
		}
		return editMap(d.Value, func(m map[string]any) (err error) {
			for name, to := range casts {
				if m[name], err = cast(nil, m[name], to); err != nil {
					return values.InField(name, err)
				}
			}
			return nil
		})
	}
}

func castSchema(from *connect.Schema, to connect.Type) (s *connect.Schema, err error) {
	s = &connect.Schema{Type: to, Optional: from.Optional}
	s.Default, err = cast(from, from.Default, to)
	return s, err
}

// cast converts a value, whose schema may be nil, to one of castTypes.
func cast(s *connect.Schema, v any, to connect.Type) (any, error) {
	if n, ok := values.Int(v); ok {
		return castInt(n, to)
	}
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		return castString(v, to)
	case time.Time:
		return castTime(s, v, to)
	case bool, float32, float64, connect.Decimal, []byte:
		if to == connect.TypeString {
			return connect.Data{Value: v}.String(), nil
		}
	}
	switch v := v.(type) {
	case bool:
		if v {
			return castInt(1, to)
		}
		return castInt(0, to)
	case float32:
		return castFloat(float64(v), to)
	case float64:
		return castFloat(v, to)
	case connect.Decimal:
		return castDecimal(v, to)
	}
	return nil, fmt.Errorf("a value of type %s cannot be cast to %s", values.TypeName(v), to)
}

func castInt(n int64, to connect.Type) (any, error) {
	switch to {
	case connect.TypeString:
		return strconv.FormatInt(n, 10), nil
	case connect.TypeBoolean:
		return n != 0, nil
	case connect.TypeFloat32:
		return float32(n), nil
	case connect.TypeFloat64:
		return float64(n), nil
	}
	return values.Narrow(n, to)
}

// castFloat rounds to the nearest float32, and towards zero for a whole number.
func castFloat(f float64, to connect.Type) (any, error) {
	switch {
	case to == connect.TypeFloat64:
		return f, nil
	case to == connect.TypeFloat32 && fitsFloat32(f):
		return float32(f), nil
	case to == connect.TypeFloat32, math.IsNaN(f):
	case to == connect.TypeBoolean:
		return f != 0, nil
	case f >= -(1<<63) && f < 1<<63:
		return values.Narrow(int64(f), to)
	}
	return nil, values.RangeError(to)
}

// fitsFloat32 reports whether rounding makes f neither infinite nor zero.
func fitsFloat32(f float64) bool {
	rounded := float64(float32(f))
	return rounded == f || rounded != 0 && !math.IsInf(rounded, 0)
}

func castDecimal(d connect.Decimal, to connect.Type) (any, error) {
	if to == connect.TypeFloat32 || to == connect.TypeFloat64 {
		return castString(d.String(), to)
	}
	switch whole, exact := values.Rescale(d, 0); {
	case to == connect.TypeBoolean:
		return !exact || whole.Unscaled.Sign() != 0, nil
	case whole.Unscaled.IsInt64():
		return values.Narrow(whole.Unscaled.Int64(), to)
	}
	return nil, values.RangeError(to)
}

func castTime(s *connect.Schema, t time.Time, to connect.Type) (any, error) {
	if to == connect.TypeString {
		return t.UTC().Format(values.Layout(t)), nil
	}
	logical := connect.LogicalTimestamp
	if s != nil {
		logical = s.Name
	}
	n, err := values.TimeNumber(logical, t)
	if err != nil {
		return nil, err
	}
	return castInt(n, to)
}

func castString(text string, to connect.Type) (any, error) {
	switch to {
	case connect.TypeString:
		return text, nil
	case connect.TypeBoolean:
		return parseBool(text)
	case connect.TypeFloat32:
		f, err := parseJavaFloat(text, to)
		return float32(f), err
	case connect.TypeFloat64:
		return parseJavaFloat(text, to)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("the string is not a whole number in the range of %s", to)
	}
	return values.Narrow(n, to)
}

// parseBool accepts the spellings that PostgreSQL does.
func parseBool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, errors.New("the string is neither true nor false; decide with the transform Expression instead")
}

// parseJavaFloat accepts what Java does: white space around the number and a suffix such as the f of
// 1.5f, but only one spelling each of infinity and NaN.
func parseJavaFloat(text string, t connect.Type) (float64, error) {
	text = strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
	switch text {
	case "NaN", "+NaN", "-NaN":
		return math.NaN(), nil
	case "Infinity", "+Infinity", "-Infinity":
		return strconv.ParseFloat(text, 64)
	}
	if last := len(text) - 1; last > 0 && strings.Contains("fFdD", text[last:]) {
		text = text[:last]
	}
	if _, err := strconv.ParseFloat(text, 64); errors.Is(err, strconv.ErrSyntax) || strings.ContainsAny(text, "nN_") {
		return 0, errors.New("the string is not a number")
	}
	return values.ParseFloat(text, t)
}
