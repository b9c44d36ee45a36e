package fields

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
	"github.com/moldau/moldau/connect/sqlsource/internal/db"
)

var (
	errNoDate = errors.New("is no date of the years 1 to 9999")

	lossOfMicros = &cdc.Loss{Reason: "its values are cut to milliseconds; keep them whole with timestamp.granularity=micros_long " +
		"(for a time of day, column.as.text.list), or accept that with timestamp.granularity=connect_logical"}
	lossOfHour = &cdc.Loss{Reason: "it has a time that db.timezone skips or repeats, whose instant may be off by that change of the clocks; " +
		"column.as.text.list keeps such values as they are"}
)

// Cuts returns why the field of a column may lack digits, unless the user has chosen that.
func (o Options) Cuts(c db.Column) error {
	if (c.Kind == db.Time || c.Kind == db.WallClock || c.Kind == db.Instant) && c.Scale > 3 && o.mindsCut(c.Kind) && !o.AsText(c.Name) {
		return lossOfMicros
	}
	return nil
}

func (o Options) mindsCut(kind db.Kind) bool {
	return o.Granularity == "" || kind == db.Time && o.Granularity != "connect_logical"
}

func (o Options) milliseconds(kind db.Kind, t time.Time) (any, error) {
	cut := t.Truncate(time.Millisecond)
	return cdc.Lossy(cut.UTC(), !cut.Equal(t) && o.mindsCut(kind), lossOfMicros)
}

func (o Options) withZeros(parse parser) parser {
	return func(text string) (any, error) {
		switch {
		case strings.Trim(text, "0-:. ") != "":
			return parse(text)
		case o.NullZeros:
			return nil, nil
		}
		return nil, errors.New("is a zero date, which zeroDateTimeBehavior=CONVERT_TO_NULL in connection.url makes null")
	}
}

// date reads a year as its first day.
func date(text string) (any, error) {
	if len(text) == len("2006") {
		text += "-01-01"
	}
	t, err := time.Parse(time.DateOnly, text)
	if err != nil {
		return nil, errNoDate
	}
	return t, nil
}

// timeOfDay moves a time to UTC by the zone's offset in 1970, as JDBC does.
func (o Options) timeOfDay(text string) (any, error) {
	t, err := time.ParseInLocation(time.DateTime, "1970-01-01 "+text, o.Zone)
	if err != nil {
		return nil, errors.New("is no time of day")
	}
	t = t.UTC()
	return o.milliseconds(db.Time, time.Date(1970, 1, 1, t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC))
}

func (o Options) timestamp(kind db.Kind) (*connect.Schema, parser) {
	schema, convert := o.granular(kind)
	return schema, func(text string) (any, error) {
		t, err := ParseTimestamp(kind, text, o.Zone)
		if err != nil && !cdc.IsLoss(err) {
			return nil, err
		}
		value, convertErr := convert(t)
		return value, cmp.Or(convertErr, err)
	}
}

func (o Options) granular(kind db.Kind) (*connect.Schema, func(time.Time) (any, error)) {
	unit, form, _ := strings.Cut(o.Granularity, "_")
	layout := "2006-01-02T15:04:05.000000"
	count := func(t time.Time) (int64, error) { return t.UnixMicro(), nil }
	if unit == "nanos" {
		layout += "000"
		count = nanoseconds
	}
	switch form {
	case "long":
		return &connect.Schema{Type: connect.TypeInt64}, func(t time.Time) (any, error) { return count(t) }
	case "string":
		return &connect.Schema{Type: connect.TypeString}, func(t time.Time) (any, error) {
			n, err := count(t)
			return strconv.FormatInt(n, 10), err
		}
	case "iso_datetime_string":
		return &connect.Schema{Type: connect.TypeString}, func(t time.Time) (any, error) { return t.In(o.Zone).Format(layout), nil }
	}
	return connect.TimestampSchema(), func(t time.Time) (any, error) { return o.milliseconds(kind, t) }
}

func nanoseconds(t time.Time) (int64, error) {
	if n := t.UnixNano(); time.Unix(0, n).Equal(t) {
		return n, nil
	}
	return 0, errors.New("is outside the years 1678 to 2261, which nanoseconds can count")
}

// ParseTimestamp reads a timestamp of either kind. One that is not exactly one instant in the zone
// comes with a [cdc.Loss].
func ParseTimestamp(kind db.Kind, text string, zone *time.Location) (time.Time, error) {
	layout := time.DateTime
	if sign := strings.LastIndexAny(text, "+-"); sign >= len(time.DateTime) {
		const offset = "-07:00:00"
		layout += offset[:min(len(text)-sign, len(offset))]
	}
	t, err := time.Parse(layout, text)
	switch {
	case err != nil:
		return t, errNoDate
	case kind == db.Instant || zone == time.UTC:
		return t, nil
	}
	// As in Java, a repeated time is the later instant, and a skipped one has the earlier offset.
	early := t.Add(-ZoneOffset(t.Add(-24*time.Hour), zone))
	late := t.Add(-ZoneOffset(t.Add(24*time.Hour), zone))
	switch isEarly, isLate := WallClock(early, zone).Equal(t), WallClock(late, zone).Equal(t); {
	case isEarly && isLate && !early.Equal(late):
		return late, lossOfHour
	case isLate:
		return late, nil
	case isEarly:
		return early, nil
	}
	return early, lossOfHour
}

// ZoneOffset returns how far a zone is ahead of UTC at an instant.
func ZoneOffset(t time.Time, zone *time.Location) time.Duration {
	_, seconds := t.In(zone).Zone()
	return time.Duration(seconds) * time.Second
}

// WallClock returns what the clocks of a zone show at an instant, as a time in UTC.
func WallClock(t time.Time, zone *time.Location) time.Time { return t.UTC().Add(ZoneOffset(t, zone)) }

// FormatTimestamp returns the text that a column has for an instant.
func FormatTimestamp(kind db.Kind, t time.Time, zone *time.Location) string {
	const layout = time.DateTime + ".999999"
	if kind == db.Instant {
		return t.UTC().Format(layout + "-07")
	}
	return t.In(zone).Format(layout)
}
