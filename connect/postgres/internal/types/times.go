package types

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/cdc"
)

const (
	secondsPerDay = 24 * 60 * 60
	microsPerDay  = secondsPerDay * 1e6
	// microsPerMonth is a twelfth of 365.25 days.
	microsPerMonth = microsPerDay * 365.25 / 12
	// driverInfinity is the count that PostgreSQL's JDBC driver has for an infinite timestamp.
	driverInfinity = 9223372036825200000
)

var epoch = time.Unix(0, 0).UTC()

// infinity returns the value for an infinite date or time, or finite.
func infinity[T any](modifier pgtype.InfinityModifier, least, finite, greatest T) T {
	switch modifier {
	case pgtype.NegativeInfinity:
		return least
	case pgtype.Infinity:
		return greatest
	}
	return finite
}

// scanned returns a Parse function for a type that pgx can read, and whose conversion is exact.
func scanned[T any, P scanner[T]](convert func(T) any) func(string) (any, error) {
	return checked[T, P](func(value T) (any, error) { return convert(value), nil })
}

// checked is scanned for a conversion that can fail, or lose something.
func checked[T any, P scanner[T]](convert func(T) (any, error)) func(string) (any, error) {
	return func(text string) (any, error) {
		var value T
		if err := P(&value).Scan(text); err != nil {
			return nil, fmt.Errorf("%w; %s", err, cdc.AsText)
		}
		return convert(value)
	}
}

type scanner[T any] interface {
	*T
	Scan(any) error
}

func (o *Options) temporal(t *Type) *Mapping {
	millis := t.Modifier >= 0 && t.Modifier <= 3
	switch t.Name {
	case "date":
		return o.date()
	case "time":
		return o.timeOfDay(millis)
	case "timestamp":
		return o.timestamp(millis)
	case "timestamptz":
		return zonedTimestamp()
	case "timetz":
		return &Mapping{Schema: cdc.Named(connect.TypeString, "time.ZonedTime"), Zero: "00:00:00Z", Parse: parseZonedTime}
	case "interval":
		return o.interval()
	}
	return nil
}

func (o *Options) date() *Mapping {
	days := func(d pgtype.Date) int64 {
		return infinity(d.InfinityModifier, math.MinInt32, d.Time.Unix()/secondsPerDay, math.MaxInt32)
	}
	if o.Time == "connect" {
		return &Mapping{Schema: connect.DateSchema(), Zero: epoch, Parse: scanned(func(d pgtype.Date) any { return time.Unix(days(d)*secondsPerDay, 0).UTC() })}
	}
	return &Mapping{Schema: cdc.Named(connect.TypeInt32, "time.Date"), Zero: int32(0), Parse: scanned(func(d pgtype.Date) any { return int32(days(d)) })}
}

func (o *Options) timeOfDay(millis bool) *Mapping {
	switch {
	case o.Time == "connect":
		return &Mapping{Schema: connect.TimeSchema(), Zero: epoch, Parse: checked(func(t pgtype.Time) (any, error) {
			return cdc.Lossy(time.UnixMilli(t.Microseconds/1000).UTC(), t.Microseconds%1000 != 0, cdc.LossOfMicros)
		})}
	case o.Time == "adaptive" && millis:
		return &Mapping{Schema: cdc.Named(connect.TypeInt32, "time.Time"), Zero: int32(0), Parse: scanned(func(t pgtype.Time) any { return int32(t.Microseconds / 1000) })}
	}
	return &Mapping{Schema: cdc.Named(connect.TypeInt64, "time.MicroTime"), Zero: int64(0), Parse: scanned(func(t pgtype.Time) any { return t.Microseconds })}
}

func (o *Options) timestamp(millis bool) *Mapping {
	// The infinities in milliseconds are those of PostgreSQL's JDBC driver.
	inMillis := func(t pgtype.Timestamp) int64 {
		return infinity(t.InfinityModifier, -9223372036832400000, t.Time.UnixMilli(), driverInfinity)
	}
	switch {
	case o.Time == "connect":
		return &Mapping{Schema: connect.TimestampSchema(), Zero: epoch, Parse: checked(func(t pgtype.Timestamp) (any, error) {
			return cdc.Lossy(time.UnixMilli(inMillis(t)).UTC(), t.Time.Nanosecond()%1e6 != 0, cdc.LossOfMicros)
		})}
	case millis:
		return &Mapping{Schema: cdc.Named(connect.TypeInt64, "time.Timestamp"), Zero: int64(0), Parse: scanned(func(t pgtype.Timestamp) any { return inMillis(t) })}
	}
	return &Mapping{Schema: cdc.Named(connect.TypeInt64, "time.MicroTimestamp"), Zero: int64(0), Parse: checked(func(t pgtype.Timestamp) (any, error) {
		if !t.Time.Before(time.UnixMicro(driverInfinity)) {
			return nil, errors.New("the timestamp is too late to count in microseconds; set time.precision.mode=connect, or " + cdc.AsText)
		}
		return infinity(t.InfinityModifier, math.MinInt64, t.Time.UnixMicro(), math.MaxInt64), nil
	})}
}

func zonedTimestamp() *Mapping {
	const layout = "2006-01-02T15:04:05.000000Z"
	return &Mapping{Schema: cdc.Named(connect.TypeString, "time.ZonedTimestamp"), Zero: epoch.Format(time.RFC3339), computed: epoch.Format(layout),
		Parse: scanned(func(t pgtype.Timestamptz) any {
			text := t.Time.UTC().Format(layout)
			if t.Time.UTC().Year() > 9999 {
				text = "+" + text // ISO 8601 asks for a sign before a longer year
			}
			return infinity(t.InfinityModifier, "-infinity", text, "infinity")
		})}
}

var zonedTime = regexp.MustCompile(`^(\d\d:\d\d:\d\d(?:\.\d+)?)([+-]\d\d)((?::\d\d){0,2})$`)

// parseZonedTime writes a time such as 13:14:15.5+02 as ISO 8601 does. It keeps the offset, because
// to PostgreSQL the same moment with another offset is another value.
func parseZonedTime(text string) (any, error) {
	match := zonedTime.FindStringSubmatch(text)
	if match == nil {
		return nil, fmt.Errorf("%.30q is not a time with a zone", text)
	}
	clock, hours, rest := match[1], match[2], match[3]
	if hours == "+00" && rest == "" {
		return clock + "Z", nil
	}
	return clock + hours + cmp.Or(rest, ":00"), nil
}

func (o *Options) interval() *Mapping {
	m := &Mapping{Schema: cdc.Named(connect.TypeInt64, "time.MicroDuration"), Zero: int64(0)}
	finite := checked(intervalMicros)
	if o.Interval == "string" {
		m = &Mapping{Schema: cdc.Named(connect.TypeString, "time.Interval"), Zero: "P0Y0M0DT0H0M0S"}
		finite = scanned(intervalText)
	}
	m.Parse = func(text string) (any, error) {
		switch {
		case !strings.HasSuffix(text, "infinity"):
			return finite(text)
		case o.Interval == "string":
			return text, nil
		}
		return nil, errLongInterval
	}
	return m
}

var errLongInterval = errors.New("the interval is too long to count in microseconds; set interval.handling.mode=string")

func intervalMicros(i pgtype.Interval) (any, error) {
	if math.Abs(float64(i.Months)*microsPerMonth+float64(i.Days)*microsPerDay+float64(i.Microseconds)) >= math.MaxInt64 {
		return nil, errLongInterval
	}
	return cdc.Lossy(int64(i.Months)*microsPerMonth+int64(i.Days)*microsPerDay+i.Microseconds, i.Months != 0, lossOfMonths)
}

func intervalText(i pgtype.Interval) any {
	return fmt.Sprintf("P%dY%dM%dDT%dH%dM%sS", i.Months/12, i.Months%12, i.Days, i.Microseconds/3600e6, i.Microseconds/60e6%60,
		strconv.FormatFloat(float64(i.Microseconds%60e6)/1e6, 'f', -1, 64))
}
