package layout

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/values"
)

// StateDir is the directory in topics.dir with the sinks' commit logs. Hadoop's readers skip a name
// that starts with an underscore.
const StateDir = "_moldau"

// The limits of HDFS on a name and of S3 on a key, in bytes.
const maxSegment, maxPath = 255, 1024

// hiveNull is the name that Hive, Spark and DuckDB read as null.
const hiveNull = "__HIVE_DEFAULT_PARTITION__"

// Escape returns text as one part of a path. Other than ASCII is kept, since Hive and Spark would
// unescape it byte by byte.
func Escape(text string) string {
	if strings.Trim(text, ".") == "" {
		return strings.Repeat("%2E", len(text))
	}
	special := func(r rune) bool {
		return r < utf8.RuneSelf && r != '.' && r != '-' && r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}
	if !strings.ContainsFunc(text, special) {
		return text
	}
	var b []byte
	for _, c := range []byte(text) {
		if special(rune(c)) {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}

// CheckDir checks a directory from a config.
func CheckDir(dir string) error {
	if dir = strings.Trim(dir, "/"); dir == "" {
		return nil
	}
	for segment := range strings.SplitSeq(dir, "/") {
		if segment == "" || segment == "." || segment == ".." || strings.ContainsFunc(segment, unicode.IsControl) {
			return errors.New(`no part of the path may be empty, "." or "..", or have a control character`)
		}
	}
	return CheckLength(dir, 0)
}

// CheckLength checks a path whose last part is going to be longer by extra bytes.
func CheckLength(path string, extra int) error {
	if len(path)+extra > maxPath {
		return fmt.Errorf("the path would be longer than %d bytes", maxPath)
	}
	for rest, more := path, true; more; {
		var segment string
		if segment, rest, more = strings.Cut(rest, "/"); len(segment) > maxSegment || !more && len(segment)+extra > maxSegment {
			return fmt.Errorf("a part of the path would be longer than %d bytes", maxSegment)
		}
	}
	return nil
}

// lookup returns a field of a struct or a map. A name with dots that is not found leads into nested ones.
func lookup(d connect.Data, name string) (_ connect.Data, found bool) {
	switch v := d.Value.(type) {
	case *connect.Struct:
		if i := v.Schema.FieldIndex(name); i >= 0 {
			return connect.Data{Schema: v.Schema.Fields[i].Schema, Value: v.Values[i]}, true
		}
	case map[string]any:
		// JSON often leaves out what is null.
		if value, ok := v[name]; ok || !strings.Contains(name, ".") {
			return connect.Data{Value: value}, true
		}
	case nil:
		return connect.Data{}, true
	}
	outer, inner, nested := strings.Cut(name, ".")
	if !nested {
		return connect.Data{}, false
	}
	if d, found = lookup(d, outer); !found {
		return d, false
	}
	return lookup(d, inner)
}

// fieldSegment returns NAME=VALUE.
func fieldSegment(value connect.Data, name string) (string, error) {
	d, found := lookup(value, name)
	if !found {
		return "", fmt.Errorf("the value, of type %s, has no such field; check partition.field.name and value.converter", values.TypeName(value.Value))
	}
	var text string
	switch v := d.Value.(type) {
	case nil:
	case string, bool, int8, int16, int32, int64, float32, float64:
		text = d.String()
	case connect.Decimal:
		text = v.String()
	case time.Time:
		if text = v.UTC().Format("2006-01-02 15:04:05.999"); d.Schema != nil && d.Schema.Name == connect.LogicalDate {
			text = v.UTC().Format(time.DateOnly)
		}
	default:
		return "", fmt.Errorf("a value of type %s cannot name a directory", values.TypeName(v))
	}
	if !utf8.ValidString(text) {
		return "", errors.New("text that is not UTF-8 cannot name a directory")
	}
	switch text = Escape(text); text {
	case "":
		text = hiveNull
	case hiveNull: // readers compare before they unescape
		text = "%5F" + text[1:]
	}
	segment := Escape(name) + "=" + text
	return segment, CheckLength(segment, 0)
}
