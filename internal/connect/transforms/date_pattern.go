package transforms

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/connect/datepattern"
)

// A datePattern is a pattern of Java's SimpleDateFormat, for UTC and the locale en_US.
type datePattern []dateField

// A dateField is a field with the meaning that SimpleDateFormat gives its letter.
type dateField datepattern.Field

const dateLetters = "GyYMLwWDdFEuaHkKhmsSzZX"

func parseDatePattern(pattern string) (datePattern, error) {
	fields, err := datepattern.Split(pattern, checkDateField)
	var p datePattern
	for _, f := range fields {
		p = append(p, dateField(f))
	}
	return p, err
}

func checkDateField(f datepattern.Field) error {
	if strings.IndexByte(dateLetters, f.Letter) < 0 {
		return fmt.Errorf("%c is not a letter of SimpleDateFormat; to write it as text, put it in single quotes: '%[1]c'", f.Letter)
	}
	if f.Letter == 'X' && f.Count > 3 {
		return errors.New("a time zone is written as X, XX or XXX")
	}
	return nil
}

func (f dateField) numeric() bool {
	if f.Letter == 'M' || f.Letter == 'L' {
		return f.Count <= 2
	}
	return f.Letter != 0 && strings.IndexByte("GEazZX", f.Letter) < 0
}

// fine reports whether the field is a fraction of a second with more digits than milliseconds have.
func (f dateField) fine() bool { return f.Letter == 'S' && f.Count > 3 }

func (p datePattern) format(t time.Time) string {
	t = t.UTC()
	b := make([]byte, 0, 64)
	for _, f := range p {
		if !f.numeric() {
			b = append(b, f.name(t)...)
			continue
		}
		if f.fine() {
			b = append(b, fmt.Sprintf("%09d%s", t.Nanosecond(), zeros(f.Count-9))[:f.Count]...)
			continue
		}
		n := f.number(t)
		if f.Count == 2 && (f.Letter == 'y' || f.Letter == 'Y') {
			n %= 100
		}
		digits := strconv.Itoa(n)
		b = append(append(b, zeros(f.Count-len(digits))...), digits...)
	}
	return string(b)
}

func zeros(n int) string { return strings.Repeat("0", max(n, 0)) }

func (f dateField) name(t time.Time) string {
	choose := func(first bool, a, b string) string {
		if first {
			return a
		}
		return b
	}
	switch long := f.Count >= 4; f.Letter {
	case 'G':
		return choose(t.Year() > 0, "AD", "BC")
	case 'M', 'L':
		return choose(long, t.Month().String(), t.Month().String()[:3])
	case 'E':
		return choose(long, t.Weekday().String(), t.Weekday().String()[:3])
	case 'a':
		return choose(t.Hour() < 12, "AM", "PM")
	case 'z':
		return choose(long, "Coordinated Universal Time", "UTC")
	case 'Z':
		return "+0000"
	case 'X':
		return "Z"
	}
	return f.Text
}

func (f dateField) number(t time.Time) int {
	switch f.Letter {
	case 'y':
		return max(t.Year(), 1-t.Year())
	case 'M', 'L':
		return int(t.Month())
	case 'd':
		return t.Day()
	case 'D':
		return t.YearDay()
	case 'H':
		return t.Hour()
	case 'k':
		return (t.Hour()+23)%24 + 1
	case 'K':
		return t.Hour() % 12
	case 'h':
		return (t.Hour()+11)%12 + 1
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	case 'S':
		return t.Nanosecond() / 1e6
	}
	return f.weekNumber(t)
}

// weekNumber counts as in the US: a week starts on Sunday, and belongs to the year of its Saturday.
func (f dateField) weekNumber(t time.Time) int {
	untilSaturday := int(time.Saturday - t.Weekday())
	switch saturday := t.AddDate(0, 0, untilSaturday); f.Letter {
	case 'Y':
		return max(saturday.Year(), 1-saturday.Year())
	case 'w':
		return (saturday.YearDay() + 6) / 7
	case 'W':
		return (t.Day() + untilSaturday + 6) / 7
	case 'F':
		return (t.Day() + 6) / 7
	}
	return (int(t.Weekday())+6)%7 + 1
}
