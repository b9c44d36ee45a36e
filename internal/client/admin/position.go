package admin

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/units"
)

// A number in this range is a date from 1973 on if read as seconds, and none after 1973 if read as
// milliseconds.
const (
	likelySecondsMin = 100_000_000
	likelySecondsMax = 100_000_000_000
)

// ParsePosition parses start, end, an offset, -N or @TIME; only a time in milliseconds needs the @.
// name is the flag or parameter, for messages.
// warning is set if the user probably meant something else. The time of the result is never negative,
// because ListOffsets gives negative timestamps other meanings.
func ParsePosition(name, text string, now time.Time) (at Position, warning string, err error) {
	switch {
	case text == "start":
		return Position{Kind: AtStart}, "", nil
	case text == "end":
		return Position{Kind: BeforeEnd}, "", nil
	case strings.HasPrefix(text, "@"):
		return parseTimePosition(name, text[1:], now)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		if t, ok := parseTime(text, now); ok {
			return positionAt(t), "", nil
		}
		return Position{}, "", fmt.Errorf("%s %s: it must be start, end, an offset, -N or @TIME, such as @-15m or @2026-01-31T12:00:00Z", name, text)
	}
	if strings.HasPrefix(text, "-") { // -0 too
		return Position{Kind: BeforeEnd, Value: -max(n, -math.MaxInt64)}, "", nil
	}
	return Position{Kind: AtOffset, Value: n}, "", nil
}

// FarPastEnd returns a warning if at is an offset so far past end, the largest end offset of the
// partitions, that it was probably meant as a time. name is as for ParsePosition.
func (at Position) FarPastEnd(name string, end int64) string {
	const far = 1_000_000
	if at.Kind != AtOffset || at.Value-end < far {
		return ""
	}
	return fmt.Sprintf("%s %d is an offset, and far past the end, which is %d; for a time, write a date such as 2026-01-31, or @ and milliseconds since 1970",
		name, at.Value, end)
}

func parseTimePosition(name, text string, now time.Time) (at Position, warning string, err error) {
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= 0 {
		if ms >= likelySecondsMin && ms < likelySecondsMax {
			warning = fmt.Sprintf("%s @%d is in milliseconds and means %s; you probably meant seconds, so use @%d000",
				name, ms, time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z"), ms)
		}
		return Position{Kind: AtTime, Value: ms}, warning, nil
	}
	t, ok := parseTime(text, now)
	if !ok {
		return Position{}, "", fmt.Errorf("%s @%s: it must be a date (2026-01-31), a date and time (2026-01-31 12:00), RFC 3339 (2026-01-31T12:00:00Z), "+
			"milliseconds since 1970, or a time before now (-15m, -1d)", name, text)
	}
	return positionAt(t), "", nil
}

func positionAt(t time.Time) Position {
	if t.UnixMilli() < 0 {
		return Position{Kind: AtStart}
	}
	return Position{Kind: AtTime, Value: t.UnixMilli()}
}

// parseTime reads a time before now, or an ISO 8601 date with an optional time and zone.
func parseTime(text string, now time.Time) (time.Time, bool) {
	switch d, err := units.ParseDuration(text); {
	case err == nil && d < 0:
		return now.Add(d), true
	case errors.Is(err, units.ErrRange) && strings.HasPrefix(text, "-"):
		return time.Time{}, true // before any record
	}
	if t, err := time.ParseInLocation(time.DateOnly, text, time.Local); err == nil {
		return t, true
	}
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05", "2006-01-02 15:04"} {
		for _, zone := range []string{"", "Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC"} {
			location := time.Local
			if zone == " UTC" {
				location = time.UTC
			}
			if t, err := time.ParseInLocation(layout+zone, text, location); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}
