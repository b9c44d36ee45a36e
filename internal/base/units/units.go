package units

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// ErrRange is the error of a value that is well-formed but does not fit in 64 bits.
var ErrRange = errors.New("it is too large")

var (
	errDuration = errors.New("it must be a duration with a unit, such as 500ms, 90s, 15m, 12h, 7d or 2w")
	errSize     = errors.New("it must be a number of bytes, optionally followed by kB, MB, GB, TB, KiB, MiB, GiB or TiB")
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "millisecond": time.Millisecond, "milliseconds": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day,
	"w": week, "week": week, "weeks": week,
}

var sizeUnits = map[string]int64{
	"": 1, "b": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

// term matches a number and its unit. The bounds keep the arithmetic on hostile input small.
var term = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(\d{1,30}(?:\.\d{0,30})?|\.\d{1,30}) ?([a-zA-Zµμ]*) ?`)
})

// cutTerm splits the first number and its unit off text. The number is nil if there is none.
func cutTerm(text string) (number *big.Rat, unit, rest string) {
	match := term().FindStringSubmatch(text)
	if match == nil {
		return nil, "", text
	}
	number, _ = new(big.Rat).SetString(match[1])
	return number, match[2], text[len(match[0]):]
}

// ParseDuration parses what time.ParseDuration does, and also days of 24 hours, weeks, and units
// that are written out: "7d", "1d12h", "-15m", "2 weeks".
func ParseDuration(text string) (time.Duration, error) {
	rest, negative := strings.CutPrefix(strings.TrimSpace(text), "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	if rest == "0" {
		return 0, nil
	}
	total := new(big.Rat)
	for more := true; more; more = rest != "" {
		number, name, after := cutTerm(rest)
		if number == nil {
			return 0, errDuration
		}
		unit, err := durationUnit(name)
		if err != nil {
			return 0, err
		}
		total.Add(total, number.Mul(number, big.NewRat(int64(unit), 1)))
		rest = after
	}
	if negative {
		total.Neg(total)
	}
	nanoseconds := new(big.Int).Quo(total.Num(), total.Denom())
	if !nanoseconds.IsInt64() {
		return 0, ErrRange
	}
	return time.Duration(nanoseconds.Int64()), nil
}

func durationUnit(name string) (time.Duration, error) {
	if name == "M" {
		return 0, errors.New("the unit M could mean minutes or months; write m for minutes, or give days, as in 30d")
	}
	switch name = strings.ToLower(name); name {
	case "mo", "month", "months", "y", "year", "years":
		return 0, errors.New("months and years differ in length; give days, as in 30d or 365d")
	}
	if unit, ok := durationUnits[name]; ok {
		return unit, nil
	}
	return 0, errDuration
}

// ParseBytes parses a size that is not negative: "512", "10MB", "1.5 GiB". kB, MB, GB and TB are
// powers of 1000, and KiB, MiB, GiB and TiB powers of 1024, in any letter case. A capital
// prefix with a small b, as in Mb, is rejected: it is the symbol for bits.
func ParseBytes(text string) (int64, error) {
	number, name, rest := cutTerm(strings.TrimPrefix(strings.TrimSpace(text), "+"))
	if number == nil || rest != "" {
		return 0, errSize
	}
	unit, ok := sizeUnits[strings.ToLower(name)]
	if !ok {
		return 0, unknownSizeUnit(name)
	}
	if prefix, small := strings.CutSuffix(name, "b"); small && prefix != strings.ToLower(prefix) {
		return 0, fmt.Errorf("%s could mean bits or bytes; write %sB for bytes", name, prefix)
	}
	switch number.Mul(number, big.NewRat(unit, 1)); {
	case !number.IsInt():
		return 0, errors.New("it is not a whole number of bytes")
	case !number.Num().IsInt64():
		return 0, ErrRange
	}
	return number.Num().Int64(), nil
}

func unknownSizeUnit(name string) error {
	if _, prefix := sizeUnits[strings.ToLower(name)+"ib"]; prefix {
		return fmt.Errorf("%s could mean a power of 1000 or of 1024; write %[2]sB or %[2]siB", name, strings.ToUpper(name))
	}
	return errSize
}

// ParseByteRate parses bytes per second: a size, optionally followed by "/s".
func ParseByteRate(text string) (int64, error) {
	size := strings.TrimSpace(text)
	if strings.HasSuffix(size, "/s") || strings.HasSuffix(size, "/S") {
		size = size[:len(size)-len("/s")]
	}
	return ParseBytes(size)
}

// A Unit is what the plain number of a setting counts.
type Unit string

// The units of settings.
const (
	None           Unit = ""
	Milliseconds   Unit = "ms"
	Seconds        Unit = "seconds"
	Minutes        Unit = "minutes"
	Hours          Unit = "hours"
	Bytes          Unit = "bytes"
	BytesPerSecond Unit = "bytes/s"
)

// OfName returns the unit that the name of a setting ends in, by Kafka's convention.
func OfName(name string) Unit {
	if strings.HasSuffix(name, ".bytes.per.second") || strings.HasSuffix(name, ".throttled.rate") || strings.HasSuffix(name, "_byte_rate") {
		return BytesPerSecond
	}
	switch last := Unit(name[strings.LastIndex(name, ".")+1:]); last {
	case Milliseconds, Seconds, Minutes, Hours, Bytes:
		return last
	}
	return None
}

// quantity matches text that begins with a number and ends with a letter.
var quantity = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^\s*[-+]?\.?\d.*\pL\s*$`)
})

// Convert returns a value that has a unit as the plain number of u: "7d" is "604800000"
// Milliseconds. It never rounds. Other values are returned as they are, for their reader to judge.
func (u Unit) Convert(value string) (string, error) {
	if u == None || !quantity().MatchString(value) {
		return value, nil
	}
	n, err := u.count(value)
	if err != nil {
		return "", err
	}
	return strconv.FormatInt(n, 10), nil
}

func (u Unit) count(value string) (int64, error) {
	switch u {
	case Bytes:
		return ParseBytes(value)
	case BytesPerSecond:
		return ParseByteRate(value)
	}
	d, err := ParseDuration(value)
	switch step := durationUnits[string(u)]; {
	case err != nil:
		return 0, err
	case d < 0: // it would become one of the negative numbers that stand for "no limit"
		return 0, errors.New("a duration cannot be negative")
	case d%step != 0:
		return 0, fmt.Errorf("it is not a whole number of %s", u)
	default:
		return int64(d / step), nil
	}
}
