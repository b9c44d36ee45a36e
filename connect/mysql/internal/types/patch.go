package types

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The operations of a partial JSON update.
const (
	patchReplace = iota
	patchInsert
	patchRemove
)

var errPatch = errors.New("a partial JSON update does not fit the old document; clear binlog_row_value_options, and take a new snapshot")

// The first step of a JSON path.
var (
	memberStep  = regexp.MustCompile(`^\.(?:("(?:[^"\\]|\\.)*")|([^.\["]+))`)
	elementStep = regexp.MustCompile(`^\[(last-?)?(\d{0,10})\]`)
)

// A patch is one change of a document. Values are the trees of encoding/json, with numbers as text.
type patch struct {
	operation int
	value     any
}

// appendPatched reads a list of changes, and appends the cell that they make of an old one.
func appendPatched(out []byte, row *reader, old string) []byte {
	r := &reader{rest: row.take(row.int(4))}
	tree, err := parseTree(old)
	r.fail(err)
	for r.more() {
		operation, _ := r.index(patchRemove + 1)
		p, path := patch{operation: operation}, strings.TrimPrefix(string(r.counted()), "$")
		if operation != patchRemove {
			text, printErr := appendDocument(nil, r.counted())
			p.value, err = parseTree(string(text))
			r.fail(cmp.Or(printErr, err))
		}
		tree, err = p.apply(tree, path)
		r.fail(err)
	}
	row.fail(r.err)
	return appendTree(out, tree)
}

func parseTree(text string) (tree any, _ error) {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if !utf8.ValidString(text) || decoder.Decode(&tree) != nil {
		return nil, errPatch
	}
	return tree, nil
}

// apply returns the changed tree. The log has the path as the statement spelled it.
func (p patch) apply(tree any, path string) (any, error) {
	array, isArray := tree.([]any)
	for !isArray && (strings.HasPrefix(path, "[0]") || strings.HasPrefix(path, "[last]")) { // any other value is its own only element
		_, path, _ = strings.Cut(path, "]")
	}
	if path == "" && p.operation == patchReplace {
		return p.value, nil
	}
	if step := elementStep.FindStringSubmatch(path); step != nil && isArray {
		i := count(step[2])
		if step[1] != "" {
			i = len(array) - 1 - i
		}
		return p.applyToElement(array, i, path[len(step[0]):])
	}
	object, isObject := tree.(map[string]any)
	step := memberStep.FindStringSubmatch(path)
	if step == nil || !isObject {
		return nil, errPatch
	}
	name := step[2]
	if name == "" && json.Unmarshal([]byte(step[1]), &name) != nil {
		return nil, errPatch
	}
	return object, p.applyToMember(object, name, path[len(step[0]):])
}

func (p patch) applyToElement(array []any, i int, path string) (_ []any, err error) {
	switch {
	case path == "" && p.operation == patchInsert:
		return slices.Insert(array, min(max(i, 0), len(array)), p.value), nil
	case i < 0 || i >= len(array):
		return nil, errPatch
	case path == "" && p.operation == patchRemove:
		return slices.Delete(array, i, i+1), nil
	}
	array[i], err = p.apply(array[i], path)
	return array, err
}

func (p patch) applyToMember(object map[string]any, name, path string) (err error) {
	switch member, exists := object[name]; {
	case path == "" && p.operation == patchInsert && !exists:
		object[name] = p.value
	case !exists:
		return errPatch
	case path == "" && p.operation == patchRemove:
		delete(object, name)
	default:
		object[name], err = p.apply(member, path)
	}
	return err
}

// appendTree prints a tree as the server does, which puts shorter keys first.
func appendTree(out []byte, tree any) []byte {
	separator := ""
	switch tree := tree.(type) {
	case map[string]any:
		out = append(out, '{')
		for _, name := range slices.SortedFunc(maps.Keys(tree), func(a, b string) int { return cmp.Or(len(a)-len(b), cmp.Compare(a, b)) }) {
			out = appendQuoted(append(out, separator...), []byte(name))
			out = appendTree(append(out, ": "...), tree[name])
			separator = ", "
		}
		return append(out, '}')
	case []any:
		out = append(out, '[')
		for _, element := range tree {
			out = appendTree(append(out, separator...), element)
			separator = ", "
		}
		return append(out, ']')
	case string:
		return appendQuoted(out, []byte(tree))
	case json.Number:
		return append(out, tree...)
	case bool:
		return strconv.AppendBool(out, tree)
	}
	return append(out, "null"...)
}
