package transforms

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A datePattern is a pattern of Java's SimpleDateFormat, for UTC and the locale en_US.
type datePattern []dateField

// A dateField is a run of one pattern letter, or literal text.
type dateField struct {
	letter byte // 0 for text
	count  int
	text   string
}

const dateLetters = "GyYMLwWDdFEuaHkKhmsSzZX"

func parseDatePattern(pattern string) (p datePattern, err error) {
	quoted := false
	for rest := pattern; rest != ""; {
		c, size := rest[0], 1
		switch isLetter := c|0x20 >= 'a' && c|0x20 <= 'z'; {
		case strings.HasPrefix(rest, "''"):
			p, size = append(p, dateField{text: "'"}), 2
		case c == '\'':
			quoted = !quoted
		case quoted || !isLetter:
			p = append(p, dateField{text: rest[:1]})
		case strings.IndexByte(dateLetters, c) < 0:
			return nil, fmt.Errorf("%c is not a letter of SimpleDateFormat; to write it as text, put it in single quotes: '%[1]c'", c)
		default:
			size = len(rest) - len(strings.TrimLeft(rest, rest[:1]))
			if c == 'X' && size > 3 {
				return nil, errors.New("a time zone is written as X, XX or XXX")
			}
			p = append(p, dateField{letter: c, count: size})
		}
		rest = rest[size:]
	}
	if quoted {
		return nil, errors.New("a single quote is not closed")
	}
	return p, nil
}

func (f dateField) numeric() bool {
	if f.letter == 'M' || f.letter == 'L' {
		return f.count <= 2
	}
	return f.letter != 0 && strings.IndexByte("GEazZX", f.letter) < 0
}

// fine reports whether the field is a fraction of a second with more digits than milliseconds have.
func (f dateField) fine() bool { return f.letter == 'S' && f.count > 3 }

func (p datePattern) format(t time.Time) string {
	t = t.UTC()
	b := make([]byte, 0, 64)
	for _, f := range p {
		if !f.numeric() {
			b = append(b, f.name(t)...)
			continue
		}
		if f.fine() {
			b = append(b, fmt.Sprintf("%09d%s", t.Nanosecond(), zeros(f.count-9))[:f.count]...)
			continue
		}
		n := f.number(t)
		if f.count == 2 && (f.letter == 'y' || f.letter == 'Y') {
			n %= 100
		}
		digits := strconv.Itoa(n)
		b = append(append(b, zeros(f.count-len(digits))...), digits...)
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
	switch long := f.count >= 4; f.letter {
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
	return f.text
}

func (f dateField) number(t time.Time) int {
	switch f.letter {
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
	switch saturday := t.AddDate(0, 0, untilSaturday); f.letter {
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
