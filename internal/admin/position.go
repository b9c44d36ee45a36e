package admin

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A number in this range is a date from 1973 on if read as seconds, and none after 1973 if read as
// milliseconds.
const (
	likelySecondsMin = 100_000_000
	likelySecondsMax = 100_000_000_000
)

// ParsePosition parses start, end, an offset, -N or @TIME. name is the flag or parameter, for messages.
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
		return Position{}, "", fmt.Errorf("%s %s: it must be start, end, an offset, -N or @TIME", name, text)
	}
	if strings.HasPrefix(text, "-") { // -0 too
		return Position{Kind: BeforeEnd, Value: -max(n, -math.MaxInt64)}, "", nil
	}
	return Position{Kind: AtOffset, Value: n}, "", nil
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
	switch {
	case !ok:
		return Position{}, "", fmt.Errorf("%s @%s: it must be a date (2026-01-31), a date and time (2026-01-31 12:00), RFC 3339 (2026-01-31T12:00:00Z), "+
			"milliseconds since 1970, or a time before now (-15m, -1d)", name, text)
	case t.UnixMilli() < 0:
		return Position{Kind: AtStart}, "", nil
	}
	return Position{Kind: AtTime, Value: t.UnixMilli()}, "", nil
}

// daysAgo matches a time before now in days, which Go's durations lack, and an optional remainder.
var daysAgo = regexp.MustCompile(`^-(\d+(?:\.\d+)?)d(.*)$`)

// parseTime reads a time before now, or an ISO 8601 date with an optional time and zone.
func parseTime(text string, now time.Time) (time.Time, bool) {
	if m := daysAgo.FindStringSubmatch(text); m != nil {
		days, _ := strconv.ParseFloat(m[1], 64) // too many digits give +Inf, which is capped below
		rest, err := time.ParseDuration("-" + cmp.Or(m[2], "0"))
		const before1970 = 100_000 // days; more would overflow a Duration
		return now.Add(-time.Duration(min(days, before1970) * float64(24*time.Hour))).Add(rest), err == nil
	}
	if d, err := time.ParseDuration(text); err == nil && d < 0 {
		return now.Add(d), true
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
