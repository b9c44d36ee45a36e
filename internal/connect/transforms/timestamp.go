package transforms

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

func timestampConverterPlugins() []connect.Plugin {
	return keyAndValue("TimestampConverter", "Converts a time in the SIDE between text, Unix time and the types Date, Time and Timestamp.", connect.Settings{
		{
			Name: "target.type", Required: true, OneOf: []string{"string", "unix", "Date", "Time", "Timestamp"},
			Doc: "The form to convert to.",
		},
		{Name: "field", Doc: "The field that holds the time. If it is empty, the whole key or value is the time."},
		{Name: "format", Doc: "A pattern of Java's SimpleDateFormat, such as yyyy-MM-dd'T'HH:mm:ssXXX, to read or write text. Text is written in UTC."},
		{
			Name: "unix.precision", Default: "milliseconds", OneOf: []string{"seconds", "milliseconds", "microseconds", "nanoseconds"},
			Doc: "The unit of Unix time that is read or written. What is finer than a millisecond is kept only to and from text.",
		},
		values.DefaultsSetting,
	}, newTimestampConverter)
}

var unixUnits = map[string]time.Duration{
	"seconds": time.Second, "milliseconds": time.Millisecond, "microseconds": time.Microsecond, "nanoseconds": time.Nanosecond,
}

type timestampConverter struct {
	field, target string
	unit          time.Duration
	pattern       datePattern
	unreadable    error // why text cannot be read with pattern
	defaults      values.Defaults

	required, optional *connect.Schema // of the result
	plans              func(*connect.Schema) (*projection, error)
}

func newTimestampConverter(cfg connect.Config) (_ edit, err error) {
	c := &timestampConverter{
		field: cfg["field"], target: cfg["target.type"], unit: unixUnits[cfg["unix.precision"]], defaults: values.DefaultsOf(cfg),
	}
	if c.pattern, err = parseDatePattern(cfg["format"]); err != nil {
		return nil, &connect.SettingError{Name: "format", Err: err}
	}
	switch c.unreadable = c.pattern.readable(); {
	case len(c.pattern) == 0 && c.target == "string":
		return nil, settingError("format", "it is required if target.type is string")
	case len(c.pattern) == 0:
		c.unreadable = errors.New("the time is a string; set format to read it")
	case c.unreadable != nil && c.target != "string":
		return nil, &connect.SettingError{Name: "format", Err: c.unreadable}
	}
	c.required = map[string]*connect.Schema{
		"string": {Type: connect.TypeString}, "unix": {Type: connect.TypeInt64},
		"Date": connect.DateSchema(), "Time": connect.TimeSchema(), "Timestamp": connect.TimestampSchema(),
	}[c.target]
	c.optional = new(*c.required)
	c.optional.Optional = true
	c.plans = projections(c.plan)
	return c.edit, nil
}

func (c *timestampConverter) edit(_ *connect.Record, d connect.Data) (result connect.Data, err error) {
	switch {
	case d.Schema != nil && c.field != "":
		if i := d.Schema.FieldIndex(c.field); i >= 0 && d.Value != nil && !holdsTime(d.Schema.Fields[i].Schema) {
			return d, values.InField(c.field, notATime(d.Schema.Fields[i].Schema.Type))
		}
		return projectOrNull(d, c.plans, c.defaults)
	case d.Schema != nil && !holdsTime(d.Schema):
		return d, notATime(d.Schema.Type)
	case d.Schema != nil:
		result.Schema = c.schemaFor(d.Schema)
	case d.Value != nil && c.field != "":
		return editMap(d.Value, func(m map[string]any) (err error) {
			m[c.field], err = c.convert(m[c.field])
			return values.InField(c.field, err)
		})
	}
	result.Value, err = c.convert(d.Value)
	return result, err
}

func (c *timestampConverter) plan(from *connect.Schema) (*projection, error) {
	p := &projection{schema: metadataOf(from, connect.TypeStruct)}
	p.schema.Optional = from.Optional
	for i, f := range from.Fields {
		if f.Name == c.field {
			p.add(f.Name, c.schemaFor(f.Schema), source{i, c.convert})
		} else {
			p.add(f.Name, f.Schema, source{index: i})
		}
	}
	return p, p.keepDefault(from, c.defaults)
}

func notATime(what any) error {
	return fmt.Errorf("a time must be a string, an int64, a Date, a Time or a Timestamp, not %s; convert a number with Cast first", what)
}

func holdsTime(s *connect.Schema) bool {
	return values.IsTemporal(s.Name) || s.Type == connect.TypeString || s.Type == connect.TypeInt64
}

func (c *timestampConverter) schemaFor(from *connect.Schema) *connect.Schema {
	if from.Optional {
		return c.optional
	}
	return c.required
}

func (c *timestampConverter) convert(v any) (any, error) {
	if v == nil {
		return nil, nil
	}
	if text, ok := c.fineText(v); ok {
		return text, nil
	}
	if text, ok := v.(string); ok && c.target == "unix" && c.unit < time.Millisecond {
		return c.fineUnix(text)
	}
	millis, err := c.millis(v)
	if err != nil {
		return nil, err
	}
	switch c.target {
	case "string":
		return c.pattern.format(time.UnixMilli(millis)), nil
	case "unix":
		return changeUnit(millis, time.Millisecond, c.unit)
	}
	return truncateTime(time.UnixMilli(millis), c.required.Name), nil
}

// fineText writes a time with all its digits, if the pattern has places beyond milliseconds.
func (c *timestampConverter) fineText(v any) (text string, ok bool) {
	if c.target != "string" || !slices.ContainsFunc(c.pattern, dateField.fine) {
		return "", false
	}
	t, ok := v.(time.Time)
	switch v := v.(type) {
	case int64:
		perSecond := int64(time.Second / c.unit)
		t, ok = time.Unix(v/perSecond, v%perSecond*int64(c.unit)), c.unit < time.Millisecond
	case string:
		var err error
		t, err = c.parse(v)
		ok = err == nil
	}
	return c.pattern.format(t), ok
}

// fineUnix reads text as Unix time in a unit below a millisecond.
func (c *timestampConverter) fineUnix(text string) (int64, error) {
	t, err := c.parse(text)
	if err != nil {
		return 0, err
	}
	whole, err := changeUnit(t.Unix(), time.Second, c.unit)
	n := whole + int64(t.Nanosecond())/int64(c.unit)
	if n < whole {
		return 0, errTimeRange
	}
	return n, err
}

func (c *timestampConverter) parse(text string) (time.Time, error) {
	if c.unreadable != nil {
		return time.Time{}, c.unreadable
	}
	return c.pattern.parse(text, time.Now)
}

// truncateTime returns the part of t that a logical type holds.
func truncateTime(t time.Time, logical string) time.Time {
	millis := t.UnixMilli()
	sinceMidnight := (millis%values.MillisPerDay + values.MillisPerDay) % values.MillisPerDay
	switch logical {
	case connect.LogicalDate:
		millis -= sinceMidnight
	case connect.LogicalTime:
		millis = sinceMidnight
	}
	return time.UnixMilli(millis).UTC()
}

func (c *timestampConverter) millis(v any) (int64, error) {
	switch v := v.(type) {
	case time.Time:
		return v.UnixMilli(), nil
	case int64:
		return changeUnit(v, c.unit, time.Millisecond)
	case string:
		t, err := c.parse(v)
		return t.UnixMilli(), err
	}
	return 0, notATime(values.TypeName(v))
}

var errTimeRange = errors.New("the time does not fit in 64 bits; check unix.precision")

// changeUnit rounds towards zero.
func changeUnit(n int64, from, to time.Duration) (int64, error) {
	if from <= to {
		return n / int64(to/from), nil
	}
	factor := int64(from / to)
	if n*factor/factor != n {
		return 0, errTimeRange
	}
	return n * factor, nil
}
