package transforms

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// readable returns an error if the pattern places a date by its week, which parse cannot do.
func (p datePattern) readable() error {
	hasDay := slices.ContainsFunc(p, func(f dateField) bool { return f.Letter == 'd' || f.Letter == 'D' })
	for _, f := range p {
		switch {
		case f.Letter == 'Y':
			return errors.New("dates cannot be read with Y, the year of the week; the calendar year is y")
		case strings.IndexByte("wWF", f.Letter) >= 0, (f.Letter == 'E' || f.Letter == 'u') && !hasDay:
			return fmt.Errorf("dates cannot be read with %c, which depends on weeks; the day of the month is d", f.Letter)
		}
	}
	return nil
}

// dateParts holds what has been read of a time.
type dateParts struct {
	year, month, day, yearDay      int
	hour, halfDayHour, half        int // half is 1 for PM
	minute, second, nanos          int
	era                            int // 1 for BC
	offset                         int // of the zone, in minutes
	hasHour, hasYearDay, shortYear bool
}

// parse reads a time. As in Java, text after the pattern is ignored, unless it is an offset from UTC
// that would move the time. The pattern must be readable.
func (p datePattern) parse(text string, now func() time.Time) (time.Time, error) {
	parts := dateParts{year: 1970, month: 1, day: 1}
	rest := text
	for i, f := range p {
		at, ok := len(text)-len(rest), false
		switch {
		case f.Letter == 0:
			rest, ok = strings.CutPrefix(rest, f.Text)
		case f.numeric():
			rest, ok = parts.readNumber(f, rest, i+1 < len(p) && p[i+1].numeric())
		default:
			rest, ok = parts.readName(f, strings.TrimLeft(rest, " \t"))
		}
		if !ok {
			return time.Time{}, fmt.Errorf("the string does not match format at byte %d", at)
		}
	}
	if parts.shortYear { // within the hundred years that began 80 years ago
		earliest := now().AddDate(-80, 0, 0)
		if parts.year += earliest.Year() / 100 * 100; parts.time().Before(earliest) {
			parts.year += 100
		}
	}
	switch m := trailingOffset.FindStringSubmatch(rest); {
	case !parts.exists():
		return time.Time{}, errors.New("the string has a date or time that does not exist; check the order of the fields in format")
	case m != nil && parts.hasHour && strings.Trim(m[1], "0:") != "":
		return time.Time{}, errors.New("the string ends with an offset from UTC that format does not read; add X to format")
	}
	return parts.time(), nil
}

var trailingOffset = regexp.MustCompile(`[+-](\d\d(?::?\d\d)?)$`)

// exists reports whether no number carries over, as 32 January would. It allows the hour 24 and a leap second.
func (d dateParts) exists() bool {
	midnight := dateParts{era: d.era, year: d.year, month: d.month, day: d.day, yearDay: d.yearDay, hasYearDay: d.hasYearDay}.time()
	isDay := int(midnight.Month()) == d.month && midnight.Day() == d.day
	if d.hasYearDay {
		isDay = midnight.YearDay() == d.yearDay
	}
	return isDay && d.hour <= 24 && d.halfDayHour+12*d.half <= 24 && d.minute <= 59 && d.second <= 60
}

func (d dateParts) time() time.Time {
	if d.era == 1 {
		d.year = 1 - d.year
	}
	if d.hasYearDay {
		d.month, d.day = 1, d.yearDay
	}
	if !d.hasHour {
		d.hour = d.halfDayHour + 12*d.half
	}
	return time.Date(d.year, time.Month(d.month), d.day, d.hour, d.minute-d.offset, d.second, d.nanos, time.UTC)
}

// readNumber reads all digits, or as many as the field has letters if another number follows at once.
func (d *dateParts) readNumber(f dateField, text string, fixedWidth bool) (rest string, ok bool) {
	limit := len(text)
	if fixedWidth {
		limit = min(limit, f.Count)
	}
	start := len(text) - len(strings.TrimLeft(text, " \t"))
	end := start
	for end < limit && isDigit(text[end]) {
		end++
	}
	digits := text[start:end]
	if f.Letter == 'S' && digits != "" {
		if f.Count < 3 {
			digits = zeros(3-len(digits)) + digits // as S writes 5 milliseconds
		}
		digits = (digits + zeros(9))[:9]
	}
	n, err := strconv.ParseInt(digits, 10, 32)
	d.set(f.Letter, int(n))
	if f.Letter == 'y' {
		d.shortYear = f.Count <= 2 && len(digits) == 2
	}
	return text[end:], err == nil
}

func (d *dateParts) set(letter byte, n int) {
	if letter == 'k' && n == 24 || letter == 'h' && n == 12 {
		n = 0
	}
	switch letter {
	case 'y':
		d.year = n
	case 'M', 'L':
		d.month = n
	case 'd':
		d.day, d.hasYearDay = n, false
	case 'D':
		d.yearDay, d.hasYearDay = n, true
	case 'H', 'k':
		d.hour, d.hasHour = n, true
	case 'K', 'h':
		d.halfDayHour = n
	case 'm':
		d.minute = n
	case 's':
		d.second = n
	case 'S':
		d.nanos = n
	}
}

var (
	monthNames   = strings.Fields("January February March April May June July August September October November December")
	weekdayNames = strings.Fields("Sunday Monday Tuesday Wednesday Thursday Friday Saturday")
)

func (d *dateParts) readName(f dateField, text string) (rest string, ok bool) {
	var i int
	switch f.Letter {
	case 'G':
		d.era, rest, ok = cutName(text, []string{"AD", "BC"})
	case 'a':
		d.half, rest, ok = cutName(text, []string{"AM", "PM"})
	case 'E':
		_, rest, ok = cutName(text, weekdayNames)
	case 'M', 'L':
		i, rest, ok = cutName(text, monthNames)
		d.month = i + 1
	case 'X':
		if rest, ok = strings.CutPrefix(text, "Z"); !ok {
			d.offset, rest, ok = cutOffset(text, isoOffsets[f.Count-1])
		}
	default:
		d.offset, rest, ok = cutZone(text)
	}
	return rest, ok
}

// cutName reads one of the names, or its first three letters, in any case.
func cutName(text string, names []string) (index int, rest string, ok bool) {
	for i, name := range names {
		for _, size := range [...]int{len(name), min(len(name), 3)} {
			if len(text) >= size && strings.EqualFold(text[:size], name[:size]) {
				return i, text[size:], true
			}
		}
	}
	return 0, text, false
}

// The forms of an offset from UTC. Each has groups for the sign, the hours and the minutes.
var (
	isoOffsets = [...]*regexp.Regexp{
		regexp.MustCompile(`^([+-])(\d\d)(?::?(\d\d))?`),
		regexp.MustCompile(`^([+-])(\d\d)(\d\d)`),
		regexp.MustCompile(`^([+-])(\d\d):(\d\d)`),
	}
	gmtOffset = regexp.MustCompile(`^(?i:GMT)([+-])(\d\d?):(\d\d)`)
)

// zoneHours has the names of zones that are read. Other abbreviations mean several zones.
var zoneHours = map[string]int{
	"UTC": 0, "GMT": 0, "COORDINATED UNIVERSAL TIME": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "JST": 9,
	"EST": -5, "EDT": -4, "CST": -6, "CDT": -5, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7,
}

func cutZone(text string) (minutes int, rest string, ok bool) {
	switch upper := strings.ToUpper(text[:min(len(text), 4)]); {
	case upper == "GMT+" || upper == "GMT-":
		return cutOffset(text, gmtOffset)
	case strings.HasPrefix(text, "+") || strings.HasPrefix(text, "-"):
		return cutOffset(text, isoOffsets[1])
	}
	for name, hours := range zoneHours { // no name is a prefix of another
		if len(text) >= len(name) && strings.EqualFold(text[:len(name)], name) {
			return hours * 60, text[len(name):], true
		}
	}
	return 0, text, false
}

func cutOffset(text string, form *regexp.Regexp) (minutes int, rest string, ok bool) {
	m := form.FindStringSubmatch(text)
	if m == nil {
		return 0, text, false
	}
	hours, _ := strconv.Atoi(m[2])
	minutes, _ = strconv.Atoi("0" + m[3])
	ok = hours <= 23 && minutes <= 59
	if minutes += hours * 60; m[1] == "-" {
		minutes = -minutes
	}
	return minutes, text[len(m[0]):], ok
}
