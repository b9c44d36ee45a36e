package types

import (
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

const day = 24 * time.Hour

var (
	epoch = time.Unix(0, 0).UTC()

	lossOfDate    = &cdc.Loss{Reason: "the date is zero or not in the calendar, and its field cannot hold it; " + cdc.AsText}
	lossOfCentury = &cdc.Loss{Reason: "enable.time.adjuster changes its year", Chosen: true}
)

// A converter makes a field's value of a time in UTC.
type converter func(time.Time) (any, error)

func (o Options) temporal(c Column) *cdc.Mapping {
	switch {
	case o.timeMode == "structured":
		return c.structured()
	case c.Type == "time":
		return o.duration()
	}
	return o.date(c)
}

// date maps DATE, DATETIME and TIMESTAMP.
func (o Options) date(c Column) *cdc.Mapping {
	s, convert := o.dateForm(c)
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		m, err := parseMoment(cell)
		t, exists := m.time()
		switch {
		case err != nil:
			return nil, err
		case !exists && (s.Optional || s.Default != nil):
			return s.Default, lossOfDate
		case !exists:
			value, _ := convert(epoch)
			return value, lossOfDate
		case o.adjustYears && m.year < 100:
			value, _ := convert(t.AddDate(1970+(m.year+30)%100-m.year, 0, 0))
			return value, lossOfCentury
		}
		return convert(t)
	}}
}

func (o Options) dateForm(c Column) (*connect.Schema, converter) {
	switch {
	case c.Type == "timestamp":
		return cdc.Named(connect.TypeString, "time.ZonedTimestamp"), formatted(strings.TrimSuffix("2006-01-02T15:04:05."+strings.Repeat("0", c.Scale), ".") + "Z")
	case c.Type == "datetime":
		return o.datetimeForm(c.Scale)
	case o.timeMode == "connect":
		return connect.DateSchema(), inMillis
	case o.timeMode == "isostring":
		return cdc.Named(connect.TypeString, "time.IsoDate"), formatted("2006-01-02Z")
	}
	return cdc.Named(connect.TypeInt32, "time.Date"), func(t time.Time) (any, error) { return int32(t.Unix() / int64(day/time.Second)), nil }
}

func (o Options) datetimeForm(scale int) (*connect.Schema, converter) {
	switch {
	case o.timeMode == "connect":
		return connect.TimestampSchema(), inMillis
	case o.timeMode == "isostring":
		return cdc.Named(connect.TypeString, "time.IsoTimestamp"), formatted(time.RFC3339Nano)
	case o.timeMode == "nanoseconds":
		return cdc.Named(connect.TypeInt64, "time.NanoTimestamp"), inNanos
	case o.timeMode == "microseconds" || scale > 3:
		return cdc.Named(connect.TypeInt64, "time.MicroTimestamp"), func(t time.Time) (any, error) { return t.UnixMicro(), nil }
	}
	return cdc.Named(connect.TypeInt64, "time.Timestamp"), func(t time.Time) (any, error) { return t.UnixMilli(), nil }
}

// duration maps TIME, which runs from -838 to 838 hours.
func (o Options) duration() *cdc.Mapping {
	s, convert := o.durationForm()
	return &cdc.Mapping{Schema: s, Parse: func(cell string) (any, error) {
		m, err := parseMoment(cell)
		if err != nil {
			return nil, err
		}
		d := m.duration()
		if s.Type != connect.TypeInt64 && (d < 0 || d >= day) {
			return nil, fmt.Errorf("time.precision.mode=%s holds only times of day, and not %s; choose another mode, or %s", o.timeMode, cell, cdc.AsText)
		}
		return convert(epoch.Add(d))
	}}
}

func (o Options) durationForm() (*connect.Schema, converter) {
	switch o.timeMode {
	case "connect":
		return connect.TimeSchema(), inMillis
	case "isostring":
		return cdc.Named(connect.TypeString, "time.IsoTime"), formatted("15:04:05.999999Z")
	case "nanoseconds":
		return cdc.Named(connect.TypeInt64, "time.NanoTime"), inNanos
	}
	return cdc.Named(connect.TypeInt64, "time.MicroTime"), func(t time.Time) (any, error) { return t.UnixMicro(), nil }
}

func formatted(layout string) converter {
	return func(t time.Time) (any, error) { return t.Format(layout), nil }
}

func inMillis(t time.Time) (any, error) {
	return cdc.Lossy(t.Truncate(time.Millisecond), t.Nanosecond()%1e6 != 0, cdc.LossOfMicros)
}

func inNanos(t time.Time) (any, error) {
	if !time.Unix(0, t.UnixNano()).Equal(t) {
		return nil, fmt.Errorf("time.precision.mode=nanoseconds holds only the years 1678 to 2261; choose another mode, or %s", cdc.AsText)
	}
	return t.UnixNano(), nil
}
