package types

import (
	"fmt"
	"strings"
	"time"
)

var powersOfTen = [...]int{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9}

// A moment has the parts of a date, which need not exist, or of a TIME, which is a duration.
type moment struct {
	year, month, day             int
	hour, minute, second, micros int
	negative                     bool
}

func momentOf(t time.Time) moment {
	year, month, day := t.Date()
	hour, minute, second := t.Clock()
	return moment{year: year, month: int(month), day: day, hour: hour, minute: minute, second: second, micros: t.Nanosecond() / 1000}
}

func unpackTime(packed int64) moment {
	n := max(packed, -packed)
	return moment{negative: packed < 0, hour: int(n >> 36 & 1023), minute: int(n >> 30 & 63), second: int(n >> 24 & 63), micros: int(n & (1<<24 - 1))}
}

func unpackDatetime(packed int64) moment {
	m, months := unpackTime(packed&(1<<41-1)), int(packed>>46&(1<<17-1))
	m.year, m.month, m.day = months/13, months%13, int(packed>>41&31)
	return m
}

// parseMoment reads the cell of a date, a time, or both.
func parseMoment(text string) (m moment, _ error) {
	var parts [7]int
	var part, digits int
	rest := text
	if len(text) < len(time.DateOnly) || text[4] != '-' {
		rest, m.negative = strings.CutPrefix(text, "-")
		part = 3
	}
	const separators = "-- ::."
	for _, c := range []byte(rest) {
		switch {
		case c >= '0' && c <= '9' && digits < 6:
			parts[part] = parts[part]*10 + int(c-'0')
			digits++
		case part < len(separators) && c == separators[part]:
			part, digits = part+1, 0
		default:
			return m, fmt.Errorf("%.30q is no date or time", text)
		}
	}
	m.year, m.month, m.day = parts[0], parts[1], parts[2]
	m.hour, m.minute, m.second, m.micros = parts[3], parts[4], parts[5], parts[6]*powersOfTen[6-digits]
	return m, nil
}

// time returns the moment in UTC, and whether the calendar has its day.
func (m moment) time() (_ time.Time, exists bool) {
	t := time.Date(m.year, time.Month(m.month), m.day, m.hour, m.minute, m.second, m.micros*1000, time.UTC)
	return t, m.month >= 1 && m.month <= 12 && t.Day() == m.day
}

func (m moment) duration() time.Duration {
	d := time.Duration(m.hour*3600+m.minute*60+m.second)*time.Second + time.Duration(m.micros)*time.Microsecond
	if m.negative {
		return -d
	}
	return d
}

func (m moment) appendDate(out []byte) []byte {
	out = append(appendDigits(out, m.year, 4), '-')
	out = append(appendDigits(out, m.month, 2), '-')
	return appendDigits(out, m.day, 2)
}

func (m moment) appendTime(out []byte, scale int) []byte {
	if m.negative {
		out = append(out, '-')
	}
	if m.hour >= 100 {
		out = appendDigits(out, m.hour/100, 1)
	}
	out = append(appendDigits(out, m.hour, 2), ':')
	out = append(appendDigits(out, m.minute, 2), ':')
	out = appendDigits(out, m.second, 2)
	if scale > 0 {
		out = appendDigits(append(out, '.'), m.micros/powersOfTen[6-scale], scale)
	}
	return out
}

func (m moment) appendDatetime(out []byte, scale int) []byte {
	return m.appendTime(append(m.appendDate(out), ' '), scale)
}

// appendDigits appends the last digits of a number, up to nine.
func appendDigits(out []byte, n, width int) []byte {
	out = append(out, "000000000"[:width]...)
	for i := range width {
		out[len(out)-1-i] += byte(n % 10)
		n /= 10
	}
	return out
}
