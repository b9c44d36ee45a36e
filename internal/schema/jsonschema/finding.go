package jsonschema

import (
	"fmt"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/schema"
)

const reader, writer = "the " + schema.Reader + " schema", "the " + schema.Writer + " schema"

// A finding is a reason for an incompatibility, or a group of findings at a place; nil means
// compatible. Places are relative, so that the finding of a pair of subschemas is shared by all
// places that lead to the pair.
type finding struct {
	pointer string // what it adds to the JSON pointer into the schemas
	step    string // what it adds to the path of a property, if anything

	kind   string // "" for a group
	format string // continues a sentence whose subject is the property
	args   []any

	group []*finding
}

func reason(kind, keyword, format string, args ...any) *finding {
	f := &finding{kind: kind, format: format, args: args}
	if keyword != "" {
		f.pointer = "/" + keyword
	}
	return f
}

// all returns the findings that are not nil as one.
func all(findings ...*finding) *finding { return within("", "", findings...) }

// within is all at a place.
func within(pointer, step string, findings ...*finding) *finding {
	if findings = slices.DeleteFunc(findings, func(f *finding) bool { return f == nil }); len(findings) == 0 {
		return nil
	}
	return &finding{pointer: pointer, step: step, group: slices.Clone(findings)}
}

// A report lists findings. One that several places lead to is listed at the first.
type report struct {
	seen            map[*finding]bool
	pointers, steps []string
	list            []schema.Incompatibility
}

func (r *report) add(f *finding) {
	if f == nil || r.seen[f] || len(r.list) == schema.IncompatibilitiesMax {
		return
	}
	r.seen[f] = true
	r.pointers, r.steps = append(r.pointers, f.pointer), append(r.steps, f.step)
	if f.kind != "" {
		subject := "the top-level value"
		if path := strings.TrimPrefix(strings.Join(r.steps, ""), "."); path != "" {
			subject = fmt.Sprintf("the property '%.500s'", path)
		}
		r.list = append(r.list, schema.Incompatibility{
			Kind:    f.kind,
			Path:    fmt.Sprintf("#/%.2000s", strings.TrimPrefix(strings.Join(r.pointers, ""), "/")),
			Message: subject + " " + fmt.Sprintf(f.format, f.args...),
		})
	}
	for _, member := range f.group {
		r.add(member)
	}
	r.pointers, r.steps = r.pointers[:len(r.pointers)-1], r.steps[:len(r.steps)-1]
}
