package layout

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/connect/datepattern"
)

// A pattern is a Joda-Time pattern of numbers and text. Unlike in SimpleDateFormat, Y is the calendar year.
type pattern []datepattern.Field

const patternLetters = "YyxMwDdHms"

func parsePattern(text string) (pattern, error) {
	fields, err := datepattern.Split(strings.Trim(text, "/"), checkField)
	if err != nil {
		return nil, err
	}
	if len(fields) == 0 {
		return nil, errors.New("TimeBasedPartitioner requires it, for example 'dt'=YYYY-MM-dd")
	}
	p := pattern(fields)
	return p, CheckDir(string(p.append(nil, time.Unix(0, 0))))
}

func checkField(f datepattern.Field) error {
	if strings.IndexByte(patternLetters, f.Letter) < 0 || f.Letter == 'M' && f.Count > 2 {
		run := strings.Repeat(string(f.Letter), f.Count)
		return fmt.Errorf("%s is not supported; use the numbers of %s, and put text in single quotes", run, patternLetters)
	}
	return nil
}

func (p pattern) append(b []byte, t time.Time) []byte {
	for _, f := range p {
		if f.Letter == 0 {
			b = append(b, f.Text...)
		} else {
			b = fmt.Appendf(b, "%0*d", f.Count, fieldNumber(f, t))
		}
	}
	return b
}

func fieldNumber(f datepattern.Field, t time.Time) int {
	year := t.Year()
	switch f.Letter {
	case 'M':
		return int(t.Month())
	case 'w':
		_, week := t.ISOWeek()
		return week
	case 'D':
		return t.YearDay()
	case 'd':
		return t.Day()
	case 'H':
		return t.Hour()
	case 'm':
		return t.Minute()
	case 's':
		return t.Second()
	case 'x':
		year, _ = t.ISOWeek()
	}
	if f.Count == 2 {
		return year % 100
	}
	return year
}
