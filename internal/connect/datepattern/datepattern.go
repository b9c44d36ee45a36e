package datepattern

import (
	"errors"
	"strings"
)

// A Field is a run of one pattern letter, or literal text.
type Field struct {
	Letter byte // 0 for text
	Count  int  // of the letter
	Text   string
}

// Split returns the fields of a pattern. Text in single quotes is literal, and two single quotes
// stand for one. check is called for each run of a letter, and its error is returned as it is.
func Split(pattern string, check func(Field) error) ([]Field, error) {
	var fields []Field
	quoted := false
	for rest := pattern; rest != ""; {
		size := 1
		switch c := rest[0]; {
		case strings.HasPrefix(rest, "''"):
			size = 2
			fields = append(fields, Field{Text: "'"})
		case c == '\'':
			quoted = !quoted
		case quoted || !isLetter(c):
			fields = append(fields, Field{Text: rest[:1]})
		default:
			size = len(rest) - len(strings.TrimLeft(rest, rest[:1]))
			field := Field{Letter: c, Count: size}
			if err := check(field); err != nil {
				return nil, err
			}
			fields = append(fields, field)
		}
		rest = rest[size:]
	}
	if quoted {
		return nil, errors.New("a single quote is not closed")
	}
	return fields, nil
}

func isLetter(c byte) bool { return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' }
