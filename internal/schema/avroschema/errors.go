package avroschema

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A valueError is a mistake within a value. Its path is collected while the stack unwinds, so that
// valid values pay nothing for it.
type valueError struct {
	steps []string // innermost first
	text  string
	limit bool // a limit was exceeded, so no other branch of a union is tried
}

func errorf(format string, args ...any) *valueError {
	return &valueError{text: fmt.Sprintf(format, args...)}
}

func limitf(format string, args ...any) *valueError {
	return &valueError{text: fmt.Sprintf(format, args...), limit: true}
}

func (e *valueError) inField(name string) *valueError { return e.in("." + name) }
func (e *valueError) inItem(i int) *valueError        { return e.in("[" + strconv.Itoa(i) + "]") }
func (e *valueError) inKey(key string) *valueError    { return e.in(fmt.Sprintf("[%.100q]", key)) }

func (e *valueError) in(step string) *valueError {
	e.steps = append(e.steps, step)
	return e
}

func (e *valueError) Error() string {
	if len(e.steps) == 0 {
		return e.text
	}
	return "field " + fieldPath(e.steps) + ": " + e.text
}

// fieldPath joins steps that are innermost first. It leaves out the middle of a long path.
func fieldPath(steps []string) string {
	const ends = 8
	steps = slices.Clone(steps)
	if len(steps) > 2*ends {
		steps = slices.Replace(steps, ends, len(steps)-ends, "..")
	}
	slices.Reverse(steps)
	return strings.TrimPrefix(strings.Join(steps, ""), ".")
}
