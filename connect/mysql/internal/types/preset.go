package types

import (
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
)

// A preset is the default of a column, as a cell in UTF-8.
type preset struct {
	text  string
	known bool
}

// computedTime is what Debezium stands in for CURRENT_TIMESTAMP.
const computedTime = "1970-01-01 00:00:00"

var (
	currentTime = regexp.MustCompile(`(?i)^current_timestamp(\(\d?\))?$`)
	quotedText  = regexp.MustCompile(`^` + quoted + `$`)
)

// preset returns the default if it is a constant that the catalog shows in full.
func (e entry) preset(c Column, mariaDB bool) preset {
	text := e.defaultText
	switch {
	case !e.hasDefault:
		return preset{}
	case c.family() == dates && currentTime.MatchString(text):
		return preset{text: computedTime, known: true}
	case c.family() == bits:
		n, err := strconv.ParseUint(strings.Trim(text, "b'"), 2, 64)
		return preset{text: strconv.FormatUint(n, 10), known: err == nil && strings.HasPrefix(text, "b'")}
	case mariaDB && quotedText.MatchString(text):
		text = unquote(text)
	case mariaDB && !numberText.MatchString(text), strings.Contains(e.extra, "DEFAULT_GENERATED"):
		return preset{}
	case !mariaDB && c.family() == octets: // MySQL cuts it at the first zero byte
		raw, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
		return preset{text: string(raw), known: err == nil && (text == "" || len(raw) == c.Length)}
	}
	switch c.family() {
	case identifiers, shapes, vectors:
		return preset{}
	case choices:
		text = ":" + text
	}
	return preset{text: text, known: !strings.Contains(text, "?")}
}
