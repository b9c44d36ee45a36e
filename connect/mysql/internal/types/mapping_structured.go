package types

import (
	"slices"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

func optionalFields(t connect.Type, names ...string) (fields []connect.Field) {
	for _, name := range names {
		fields = append(fields, cdc.Field(name, &connect.Schema{Type: t, Optional: true}))
	}
	return fields
}

var (
	dateFields  = slices.Concat(optionalFields(connect.TypeInt32, "year"), optionalFields(connect.TypeInt8, "month", "day"))
	clockFields = slices.Concat(optionalFields(connect.TypeInt8, "hour", "minute", "second"), optionalFields(connect.TypeInt32, "nanos"))
	zoneFields  = slices.Concat(optionalFields(connect.TypeInt32, "offsetSeconds"), optionalFields(connect.TypeString, "zoneId"))
	spanFields  = slices.Concat(optionalFields(connect.TypeInt32, "years", "months", "days", "hours", "minutes"),
		optionalFields(connect.TypeInt64, "seconds"), optionalFields(connect.TypeInt32, "nanos"))
	specialField   = optionalFields(connect.TypeString, "specialValue")
	precisionField = optionalFields(connect.TypeInt32, "precision")
)

// structures has the forms of time.precision.mode=structured by type. They hold every value, also a zero date.
var structures = map[string]struct {
	name   string
	fields []connect.Field
	// values returns those of the first fields.
	values func(moment) []any
}{
	"date":      {name: "Date", fields: slices.Concat(dateFields, specialField), values: dateValues},
	"datetime":  {name: "Timestamp", fields: slices.Concat(dateFields, clockFields, specialField, precisionField), values: datetimeValues},
	"timestamp": {name: "ZonedTimestamp", fields: slices.Concat(dateFields, clockFields, zoneFields, specialField, precisionField), values: zonedValues},
	"time":      {name: "Duration", fields: slices.Concat(spanFields, precisionField), values: spanValues},
}

func (c Column) structured() *cdc.Mapping {
	form := structures[c.Type]
	s := cdc.Named(connect.TypeStruct, "time.Structured"+form.name)
	s.Fields = form.fields
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		m, err := parseMoment(cell)
		value := connect.NewStruct(s)
		copy(value.Values, form.values(m))
		if c.Scale > 0 {
			value.Set("precision", int32(c.Scale))
		}
		return value, err
	}}
}

func dateValues(m moment) []any { return []any{int32(m.year), int8(m.month), int8(m.day)} }

func datetimeValues(m moment) []any {
	return append(dateValues(m), int8(m.hour), int8(m.minute), int8(m.second), int32(m.micros*1000))
}

func zonedValues(m moment) []any { return append(datetimeValues(m), int32(0), "Z") }

func spanValues(m moment) []any {
	sign := 1
	if m.negative {
		sign = -1
	}
	return []any{int32(0), int32(0), int32(0), int32(sign * m.hour), int32(sign * m.minute), int64(sign * m.second), int32(sign * m.micros * 1000)}
}
