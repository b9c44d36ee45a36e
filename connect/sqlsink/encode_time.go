package sqlsink

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The counts that PostgreSQL's JDBC driver has for infinite timestamps. Debezium writes them in any
// unit, or else the extremes of the count's type.
const (
	positiveInfinity = 9223372036825200000
	negativeInfinity = -9223372036832400000
)

// fromCount interprets a number of units since the epoch or since midnight.
func fromCount(k kind, unit time.Duration, n int64) (any, error) {
	switch {
	case k == kindInterval:
		return interval(n), nil
	case k == kindDate && n == math.MaxInt32, k == kindTimestamp && (n == positiveInfinity || n == math.MaxInt64):
		return "infinity", nil
	case k == kindDate && n == math.MinInt32, k == kindTimestamp && (n == negativeInfinity || n == math.MinInt64):
		return "-infinity", nil
	case k == kindDate:
		return date{time.Unix(0, 0).UTC().AddDate(0, 0, int(n))}, nil
	case k == kindTime:
		if d := time.Duration(n) * unit; int64(d/unit) == n {
			return timeOfDay(d), nil
		}
		return nil, errors.New("the time is out of range")
	}
	perSecond := int64(time.Second / unit)
	return wallTime{time.Unix(n/perSecond, n%perSecond*int64(unit)).UTC()}, nil
}

const wallLayout = "2006-01-02T15:04:05.999999999"

// checkFraction returns an error if the seconds in a text have more digits than a column keeps.
func checkFraction(text string, scale int) error {
	for i := range len(text) {
		if text[i] != '.' && text[i] != ',' {
			continue
		}
		rest := text[i+1:]
		fraction := rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))]
		if digits := len(strings.TrimRight(fraction, "0")); digits > scale {
			return fmt.Errorf("the seconds have %d digits after the point and would be rounded", digits)
		}
	}
	return nil
}

// parseMoment takes only ISO 8601. The databases take more, such as "now" and "01/02/03", and
// PostgreSQL ignores the zone if the column has none.
func parseMoment(text string) (any, error) {
	if err := checkFraction(text, 9); err != nil {
		return nil, err
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil { // the usual form, and the fastest
		return t, nil
	}
	if match := yearBC.FindStringSubmatch(text); match != nil {
		year, _ := strconv.Atoi(match[1])
		return parseExtended(1-year, match[2])
	}
	if match := extendedYear.FindStringSubmatch(text); match != nil {
		year, _ := strconv.Atoi(match[1])
		return parseExtended(year, match[2])
	}
	if t, err := time.Parse(time.DateOnly, text); err == nil {
		return date{t}, nil
	}
	text = strings.Replace(text, " ", "T", 1)
	if t, err := time.Parse(wallLayout, text); err == nil {
		return wallTime{t}, nil
	}
	for _, zone := range []string{"Z07:00", "Z0700", "Z07", "Z07:00:00"} {
		if t, err := time.Parse(wallLayout+zone, text); err == nil {
			return t, nil
		}
	}
	return nil, errors.New("the value is not a date or time of ISO 8601, such as 2024-05-01T12:30:00Z")
}

// extendedYear matches a year with a sign or more than four digits. Year 0 is 1 BC.
var extendedYear = regexp.MustCompile(`^([+-]\d{4,7}|\d{5,7})(-[^B]*)$`)

// yearBC matches PostgreSQL's form of the years before 1.
var yearBC = regexp.MustCompile(`^(\d{4})(-[^B]*) BC$`)

// parseExtended parses a moment in a year that has the same calendar, which repeats every 400 years.
func parseExtended(year int, rest string) (any, error) {
	standIn := 2400 + year%400
	v, err := parseMoment(strconv.Itoa(standIn) + rest)
	switch v := v.(type) {
	case time.Time:
		return v.UTC().AddDate(year-standIn, 0, 0), nil
	case date:
		return date{v.AddDate(year-standIn, 0, 0)}, nil
	case wallTime:
		return wallTime{v.AddDate(year-standIn, 0, 0)}, nil
	}
	return nil, err
}

func (e encoder) appendMoment(b []byte, c *column, v any) (_ []byte, err error) {
	if text, ok := v.(string); ok {
		if c.dialect == postgresDialect && strings.EqualFold(strings.TrimPrefix(text, "-"), "infinity") {
			return append(b, text...), nil
		}
		if v, err = parseMoment(text); err != nil {
			return nil, err
		}
	}
	t, err := e.inZoneOf(c, v)
	if err != nil {
		return nil, err
	}
	if hour, minute, second := t.Clock(); c.kind == kindDate && hour+minute+second+t.Nanosecond() != 0 {
		return nil, errors.New("the time of day would be lost")
	}
	if c.kind != kindDate && t.Nanosecond()%nanoseconds[c.scale] != 0 {
		return nil, fmt.Errorf("%s would be rounded", t.Format(wallLayout))
	}
	return appendCalendar(b, c, t)
}

// nanoseconds has the resolution of each scale.
var nanoseconds = [...]int{1e9, 1e8, 1e7, 1e6, 1e5, 1e4, 1e3}

// inZoneOf returns a time whose date and clock are what the column is to be given: in UTC for an
// instant, and otherwise in the encoder's zone.
func (e encoder) inZoneOf(c *column, v any) (t time.Time, err error) {
	switch v := v.(type) {
	case time.Time:
		if c.kind == kindInstant {
			return v.UTC(), nil
		}
		return v.In(e.zone), nil
	case date:
		t = v.Time
	case wallTime:
		t = v.Time
	default:
		return t, fmt.Errorf("%w; convert a number with a TimestampConverter transform, or use a converter that keeps schemas", mismatch(v))
	}
	if c.kind == kindInstant {
		local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), e.zone)
		if _, isDate := v.(date); !isDate && (local.Hour() != t.Hour() || local.Minute() != t.Minute()) {
			return t, fmt.Errorf("the clocks of db.timezone skip %s", t.Format(wallLayout))
		}
		t = local.UTC()
	}
	return t, nil
}

func appendCalendar(b []byte, c *column, t time.Time) ([]byte, error) {
	year, era := t.Year(), ""
	if c.dialect != postgresDialect && (year < 1 || year > 9999) {
		return nil, fmt.Errorf("the year is %d", year)
	}
	start := len(b)
	if year < 1 {
		b, era = t.AppendFormat(fmt.Appendf(b, "%04d", 1-year), "-01-02T15:04:05.999999Z"), " BC"
	} else {
		b = t.AppendFormat(b, time.RFC3339Nano) // far faster than any other layout
	}
	clock := start + bytes.IndexByte(b[start:], 'T')
	if b[clock] = ' '; c.kind == kindDate {
		b = b[:clock]
	} else {
		b = b[:clock+bytes.IndexAny(b[clock:], "Z+-")]
	}
	if c.kind == kindInstant && c.dialect == postgresDialect {
		b = append(b, "+00"...)
	}
	return append(b, era...), nil
}

var timeSyntax = regexp.MustCompile(`^-?\d{1,3}:[0-5]\d(?::[0-5]\d(?:\.\d+)?)?(Z|[+-]\d\d(?::?\d\d){0,2})?$`)

func appendTimeOfDay(b []byte, c *column, v any) ([]byte, error) {
	text, ok := v.(string)
	if t, isTime := v.(timeOfDay); isTime {
		text = t.String()
	} else if !ok {
		return nil, mismatch(v)
	}
	switch match := timeSyntax.FindStringSubmatch(text); {
	case match == nil:
		return nil, errors.New("the value is not a time such as 12:30:00")
	case match[1] != "" && c.kind == kindTime:
		return nil, errors.New("the time's zone would be lost")
	case match[1] == "" && c.kind == kindZonedTime:
		return nil, errors.New("the time has no zone")
	}
	return append(b, text...), checkFraction(text, c.scale)
}

// String allows for MySQL's times, which can be negative or above 24 hours.
func (t timeOfDay) String() string {
	d, sign := time.Duration(t).Abs(), ""
	if t < 0 {
		sign = "-"
	}
	return fmt.Sprintf("%s%02d%s", sign, int64(d/time.Hour), time.Unix(0, int64(d)).UTC().Format(":04:05.999999999"))
}

// String returns the interval as ISO 8601 does.
func (i interval) String() string {
	sign, fraction := "", strconv.FormatInt(1e6+max(int64(i)%1e6, -(int64(i)%1e6)), 10)[1:]
	if i < 0 {
		sign = "-"
	}
	return fmt.Sprintf("PT%dH%s%d.%sS", i/3600e6, sign, max(i%3600e6, -(i%3600e6))/1e6, fraction)
}

func appendInterval(b []byte, c *column, v any) ([]byte, error) {
	text, ok := v.(string)
	if i, isInterval := v.(interval); isInterval {
		text = i.in(c.lastField)
	} else if !ok {
		return nil, mismatch(v)
	}
	if c.lastField != "" && !endsWithField(text, c.lastField) {
		return nil, fmt.Errorf("the column drops parts below the %s, and the value is not an interval of ISO 8601 without them", c.lastField)
	}
	return append(b, text...), checkFraction(text, c.scale)
}

// intervalFields has the form of a count of each field, and its length as Debezium counts it.
var intervalFields = map[string]struct {
	format string
	micros interval
	rest   int // the index of the next smaller field in a match of isoInterval
}{
	"year":   {"P%dY", 365.25 * 24 * 3600e6, 2},
	"month":  {"P%dM", 365.25 * 24 * 3600e6 / 12, 3},
	"day":    {"P%dD", 24 * 3600e6, 4},
	"hour":   {"PT%dH", 3600e6, 5},
	"minute": {"PT%dM", 60e6, 6},
}

// in returns the interval as a whole number of a field, if it is one.
func (i interval) in(field string) string {
	if f, ok := intervalFields[field]; ok && i%f.micros == 0 {
		return fmt.Sprintf(f.format, int64(i/f.micros))
	}
	return i.String()
}

var isoInterval = regexp.MustCompile(`^P(-?\d+Y)?(-?\d+M)?(-?\d+D)?(?:T(-?\d+H)?(-?\d+M)?(-?[\d.]+S)?)?$`)

// endsWithField reports whether an interval has nothing below a field.
func endsWithField(text, field string) bool {
	match := isoInterval.FindStringSubmatch(text)
	return match != nil && !strings.ContainsAny(strings.Join(match[intervalFields[field].rest:], ""), "123456789")
}
