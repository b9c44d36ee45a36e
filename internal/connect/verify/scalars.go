package verify

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

func verbatim(text string) string { return text }

func trimPadding(text string) string { return strings.TrimRight(text, " ") }

func decodeHex(text string) string {
	b, err := hex.DecodeString(strings.TrimPrefix(text, `\x`))
	if err != nil {
		return text
	}
	return string(b)
}

func canonicalBool(text string) string {
	switch text {
	case "t", "true":
		return "1"
	case "f", "false":
		return "0"
	}
	return text
}

// notFinite maps Debezium's and Go's spellings to PostgreSQL's.
var notFinite = map[string]string{
	"NAN": "NaN", "POSITIVE_INFINITY": "Infinity", "NEGATIVE_INFINITY": "-Infinity", "+Inf": "Infinity", "-Inf": "-Infinity",
}

// plainDigitsMax is the most zeros that an exponent is written out to.
const plainDigitsMax = 400

// canonicalNumber returns a decimal number without needless zeros, and without an exponent unless that is huge.
func canonicalNumber(text string) string {
	unsigned, negative := strings.CutPrefix(text, "-")
	digits, exponent, ok := splitNumber(unsigned)
	switch {
	case !ok && notFinite[text] != "":
		return notFinite[text]
	case !ok:
		return text
	case digits == "":
		return "0"
	}
	switch point := len(digits) + exponent; {
	case exponent > plainDigitsMax || point < -plainDigitsMax:
		digits += "e" + strconv.Itoa(exponent)
	case exponent >= 0:
		digits += strings.Repeat("0", exponent)
	case point > 0:
		digits = digits[:point] + "." + digits[point:]
	default:
		digits = "0." + strings.Repeat("0", -point) + digits
	}
	if negative {
		return "-" + digits
	}
	return digits
}

// splitNumber returns the significant digits of a number without a sign, and the power of ten of the last.
func splitNumber(text string) (digits string, exponent int, ok bool) {
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		n, err := strconv.ParseInt(text[i+1:], 10, 30)
		if err != nil {
			return "", 0, false
		}
		text, exponent = text[:i], int(n)
	}
	whole, fraction, _ := strings.Cut(text, ".")
	all := whole + fraction
	if all == "" || strings.ContainsFunc(all, func(r rune) bool { return r < '0' || r > '9' }) {
		return "", 0, false
	}
	digits = strings.TrimRight(all, "0")
	return strings.TrimLeft(digits, "0"), exponent - len(fraction) + len(all) - len(digits), true
}

func canonicalFloat(bits int) form {
	return func(text string) string {
		f, err := strconv.ParseFloat(text, bits)
		if err != nil {
			return canonicalNumber(text)
		}
		return canonicalNumber(strconv.FormatFloat(f, 'e', -1, bits))
	}
}

// canonicalTime takes a date, a time of day, or both, and drops the zone UTC.
func canonicalTime(text string) string {
	moment, beforeChrist := strings.CutSuffix(text, " BC")
	moment = strings.TrimSuffix(strings.TrimSuffix(moment, "Z"), "+00")
	moment = strings.Replace(moment, "T", " ", 1)
	if whole, fraction, ok := strings.Cut(moment, "."); ok && strings.Trim(fraction, "0123456789") == "" {
		moment = strings.TrimSuffix(whole+"."+strings.TrimRight(fraction, "0"), ".")
	}
	if beforeChrist {
		return moment + " BC"
	}
	return moment
}

// canonicalZonedTime keeps the offset, as PostgreSQL's comparison does.
func canonicalZonedTime(text string) string {
	i := strings.IndexAny(text, "Z+-")
	if i < 0 {
		return text
	}
	zone := strings.Replace(text[i:], "Z", "+00", 1)
	return canonicalTime(text[:i]) + strings.TrimSuffix(strings.TrimSuffix(zone, ":00"), ":00")
}

var isoInterval = regexp.MustCompile(`^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?$`)

// canonicalInterval takes a day for 24 hours, as a copy does. Months stay months, because their lengths differ.
func canonicalInterval(text string) string {
	const microsPerDay = 24 * 3600e6
	i, ok := parseInterval(text)
	if !ok {
		return text
	}
	days, micros := i.days+i.micros/microsPerDay, i.micros%microsPerDay
	if micros < 0 {
		days--
		micros += microsPerDay
	}
	return fmt.Sprintf("%d mons %+d days +%s", i.months, days, time.UnixMicro(micros).UTC().Format("15:04:05.999999"))
}

type interval struct{ months, days, micros int64 }

func parseInterval(text string) (_ interval, ok bool) {
	match := isoInterval.FindStringSubmatch(text)
	if match == nil {
		var i pgtype.Interval
		err := i.Scan(text)
		return interval{months: int64(i.Months), days: int64(i.Days), micros: i.Microseconds}, err == nil && strings.ContainsAny(text, ": ")
	}
	var n [5]int64 // years, months, days, hours and minutes; a part that is absent is 0
	for i := range n {
		n[i], _ = strconv.ParseInt(match[i+1], 10, 64)
	}
	seconds, _ := time.ParseDuration(match[6] + "s")
	return interval{months: 12*n[0] + n[1], days: n[2], micros: n[3]*3600e6 + n[4]*60e6 + seconds.Microseconds()}, true
}
