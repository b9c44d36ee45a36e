package jsondata

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// A node is a schema, with the document in which its references are resolved.
type node struct {
	keywords map[string]any // nil for true and false
	in       *document
}

func (n node) child(v any) node {
	keywords, _ := v.(map[string]any)
	return node{keywords, n.in}
}

func (n node) text(keyword string) string {
	text, _ := n.keywords[keyword].(string)
	return text
}

func (n node) list(keyword string) []any {
	list, _ := n.keywords[keyword].([]any)
	return list
}

func (n node) number(keyword string) (int, bool) {
	text, _ := n.keywords[keyword].(json.Number)
	i, err := strconv.Atoi(string(text))
	return i, err == nil
}

// A document is a registered schema or one that it refers to.
type document struct {
	name string
	root any
}

// An index has each schema that a reference can name without a JSON pointer, by its URL.
type index map[string]node

// add parses a document and returns its root.
func (x index) add(name, text string) (node, error) {
	decoder := json.NewDecoder(strings.NewReader(strings.TrimPrefix(text, "\ufeff")))
	decoder.UseNumber()
	d := &document{name: name}
	if err := decoder.Decode(&d.root); err != nil {
		return node{}, err
	}
	root := node{in: d}.child(d.root)
	x[name] = root
	x.addIDs(d, d.root, true)
	return x[name], nil
}

// addIDs adds the schemas within v that have an $id or an $anchor.
func (x index) addIDs(d *document, v any, top bool) {
	switch v := v.(type) {
	case []any:
		for _, element := range v {
			x.addIDs(d, element, false)
		}
	case map[string]any:
		n := node{v, d}
		switch id := strings.TrimSuffix(n.text("$id"), "#"); {
		case strings.HasPrefix(id, "#"):
			x[d.name+id] = n
		case id != "" && top:
			d.name = resolveURL(d.name, id)
			x[d.name] = n
		case id != "":
			d = &document{name: resolveURL(d.name, id), root: v}
			x[d.name] = node{v, d}
		}
		if anchor := n.text("$anchor"); anchor != "" {
			x[d.name+"#"+anchor] = node{v, d}
		}
		for _, keyword := range slices.Sorted(maps.Keys(v)) {
			x.addIDs(d, v[keyword], false)
		}
	}
}

func resolveURL(base, reference string) string {
	b, err := url.Parse(base)
	if err != nil || base == "" {
		return reference
	}
	resolved, err := b.Parse(reference)
	switch {
	case err != nil:
		return reference
	case !b.IsAbs() && !strings.HasPrefix(base, "/"):
		return strings.TrimPrefix(resolved.String(), "/")
	}
	return resolved.String()
}

// follow returns the schema that a $ref in n names, and a name that is the same for equal references.
func (x index) follow(n node, reference string) (target node, name string, _ error) {
	address, fragment, _ := strings.Cut(reference, "#")
	target, found := n.child(n.in.root), true
	if address != "" {
		if target, found = x[resolveURL(n.in.name, address)]; !found {
			target, found = x[address]
		}
	}
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	if found {
		name = target.in.name + "#" + fragment
		if fragment == "" || fragment[0] == '/' {
			target = target.child(point(target.in.root, fragment))
		} else {
			target, found = x[name]
		}
	}
	if !found {
		return node{}, "", fmt.Errorf("the reference %.200q leads to no schema", reference)
	}
	return target, name, nil
}

// point returns the value at a JSON pointer, or nil.
func point(v any, pointer string) any {
	for _, token := range strings.Split(pointer, "/")[1:] {
		if list, ok := v.([]any); ok {
			i, err := strconv.Atoi(token)
			if err != nil || i < 0 || i >= len(list) {
				return nil
			}
			v = list[i]
			continue
		}
		members, _ := v.(map[string]any)
		v = members[strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~")]
	}
	return v
}
