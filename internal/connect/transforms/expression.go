package transforms

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/client/admin/filter"
	"github.com/moldau/moldau/internal/connect/converters"
	"github.com/moldau/moldau/internal/connect/values"
)

const expressionVariables = " It sees key, value, headers, topic, partition, offset, timestamp and timestamp_ms, as in `moldau cat --where`."

func expressionPlugins() []connect.Plugin {
	return []connect.Plugin{{
		Class: "moldau.transforms.Expression",
		Doc:   "Sets a field, the key, the value, a header or the topic to the result of an expression.",
		Settings: connect.Settings{
			{Name: "expression", Required: true, Doc: "An expression such as value.price * value.quantity, which computes fractions as float64." + expressionVariables},
			{
				Name: "target", Required: true,
				Doc: "What to set: value, key, topic, timestamp, headers.NAME, or a field such as value.total or key.user.id. A null key or value gets no field.",
			},
			{
				Name: "type", OneOf: castTypes,
				Doc: "The type to cast the result to. Without it, a field of a struct keeps its schema, and anything else takes the type of the result.",
			},
		},
		NewTransform: newExpression,
	}, {
		Class: "moldau.transforms.ExpressionFilter",
		Doc:   "Keeps the records for which an expression is true, and drops the others.",
		Settings: connect.Settings{
			{Name: "expression", Required: true, Doc: `A condition such as value.amount > 100 && headers.region == "eu".` + expressionVariables},
		},
		NewTransform: newExpressionFilter,
	}}
}

func newExpressionFilter(cfg connect.Config) (connect.Transform, error) {
	condition, err := filter.Compile(cfg["expression"])
	if err != nil {
		return nil, &connect.SettingError{Name: "expression", Err: err}
	}
	return dropUnless(func(r *connect.Record) (bool, error) {
		view, err := viewFor(condition, r)
		if err != nil {
			return false, err
		}
		return condition.Match(view)
	}), nil
}

func newExpression(cfg connect.Config) (connect.Transform, error) {
	expression, err := filter.CompileValue(cfg["expression"])
	if err != nil {
		return nil, &connect.SettingError{Name: "expression", Err: err}
	}
	t, err := parseTarget(cfg["target"], connect.Type(cfg["type"]))
	if err != nil {
		return nil, &connect.SettingError{Name: "target", Err: err}
	}
	return change(func(r *connect.Record) error {
		if t.skips(r) {
			return nil
		}
		view, err := viewFor(expression, r)
		if err != nil {
			return err
		}
		result, err := expression.Eval(view)
		if err != nil {
			return err
		}
		if result, err = fromExpression(result); err != nil {
			return err
		}
		if t.castTo == "" && isRounded(result, view) {
			return errors.New("the result has a number of the record that an expression can only hold rounded, as a float64; " +
				"move it with a transform such as ReplaceField, or set type=float64")
		}
		return t.set(r, result)
	}), nil
}

// isRounded reports whether a result has the float that is nearest to a longer number in the view.
func isRounded(result any, view *kgo.Record) bool {
	floats := leaves[float64](nil, result)
	if len(floats) == 0 {
		return false
	}
	key, _ := converters.FromJSON(nil, view.Key) // what is not JSON has no numbers
	value, _ := converters.FromJSON(nil, view.Value)
	return slices.ContainsFunc(leaves[connect.Decimal](nil, []any{key, value}), func(d connect.Decimal) bool {
		_, printed := values.PrintedFloat(d)
		return !printed && slices.Contains(floats, values.Float(d, 64))
	})
}

// leaves appends the values of type T in a value without a schema.
func leaves[T any](found []T, v any) []T {
	switch v := v.(type) {
	case T:
		return append(found, v)
	case []any:
		for _, element := range v {
			found = leaves(found, element)
		}
	case map[string]any:
		for _, field := range v {
			found = leaves(found, field)
		}
	}
	return found
}

// viewFor returns the parts of r that an expression reads, as they would be in a topic of plain JSON.
// An expression thus means the same here as in `moldau cat`. What r lacks is -1.
func viewFor(expression *filter.Filter, r *connect.Record) (view *kgo.Record, err error) {
	view = &kgo.Record{Topic: r.Topic, Partition: -1, Offset: -1, Timestamp: time.UnixMilli(-1).UTC()}
	if r.Partition != nil {
		view.Partition = *r.Partition
	}
	if r.Origin.Topic != "" {
		view.Offset = r.Origin.Offset
	}
	if !r.Timestamp.IsZero() {
		view.Timestamp = r.Timestamp.UTC()
	}
	key, value, headers := expression.Uses()
	if key {
		view.Key, err = plainBytes(r.Key)
	}
	if value && err == nil {
		view.Value, err = plainBytes(r.Value)
	}
	for i := 0; headers && err == nil && i < len(r.Headers); i++ {
		h := kgo.RecordHeader{Key: r.Headers[i].Key}
		h.Value, err = headerBytes(r.Headers[i].Value)
		view.Headers = append(view.Headers, h)
	}
	return view, err
}

func plainBytes(d connect.Data) ([]byte, error) {
	switch v := d.Value.(type) {
	case nil:
		return nil, nil
	case string:
		return []byte(v), nil
	case []byte:
		return v, nil
	}
	return converters.JSON(d)
}

// headerBytes gives a time the text from which the header converter inferred it.
func headerBytes(d connect.Data) ([]byte, error) {
	if t, ok := d.Value.(time.Time); ok {
		text, err := castTime(d.Schema, t, connect.TypeString)
		return fmt.Append(nil, text), err
	}
	return plainBytes(d)
}

// fromExpression turns a result into a value without a schema. A duration becomes milliseconds.
func fromExpression(result any) (_ any, err error) {
	switch v := result.(type) {
	case nil, bool, string, float64:
		return v, nil
	case int:
		return int64(v), nil
	case time.Time:
		return v.UTC(), nil
	case time.Duration:
		return v.Milliseconds(), nil
	case map[string]any:
		m := make(map[string]any, len(v))
		for name, field := range v {
			if m[name], err = fromExpression(field); err != nil {
				return nil, err
			}
		}
		return m, nil
	}
	switch v := reflect.ValueOf(result); {
	case v.CanInt(): // such as a time.Month
		return v.Int(), nil
	case v.Kind() == reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			if list[i], err = fromExpression(v.Index(i).Interface()); err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	return nil, fmt.Errorf("the expression gives a %T, which a record cannot hold", result)
}
