package serde

import (
	"cmp"
	"strings"

	"github.com/twmb/avro"
)

// knownFields finds the keys of maps that a schema's records lack, which the library would drop.
type knownFields struct {
	records map[string]*avro.SchemaNode // by full name, and by short name if that is unique
	fields  map[*avro.SchemaNode]map[string]*avro.SchemaNode
}

// valueDepthMax ends the walk over a map that contains itself. The library rejects such a value.
const valueDepthMax = 2000

func newKnownFields(root *avro.SchemaNode) *knownFields {
	k := &knownFields{map[string]*avro.SchemaNode{}, map[*avro.SchemaNode]map[string]*avro.SchemaNode{}}
	k.add(root)
	return k
}

func (k *knownFields) add(n *avro.SchemaNode) {
	if n == nil {
		return
	}
	if n.Type == "record" || n.Type == "error" {
		full := n.Name
		if n.Namespace != "" && !strings.Contains(full, ".") {
			full = n.Namespace + "." + full
		}
		short := full[strings.LastIndexByte(full, '.')+1:]
		_, taken := k.records[short]
		k.records[full], k.records[short], k.fields[n] = n, n, map[string]*avro.SchemaNode{}
		if taken {
			k.records[short] = nil
		}
	}
	for i := range n.Fields {
		k.fields[n][n.Fields[i].Name] = &n.Fields[i].Type
		k.add(&n.Fields[i].Type)
	}
	for i := range n.Branches {
		k.add(&n.Branches[i])
	}
	k.add(cmp.Or(n.Items, n.Values))
}

// unknown returns the path of a field of v that n lacks, such as ".after.note", or "".
func (k *knownFields) unknown(n *avro.SchemaNode, v any, depth int) string {
	if n == nil || depth > valueDepthMax {
		return ""
	}
	if n.Type == "union" {
		return k.unknownInUnion(n, v, depth)
	}
	switch v := v.(type) {
	case []any:
		return unknownInList(k, n, v, depth)
	case []map[string]any:
		return unknownInList(k, n, v, depth)
	case map[string]any:
		return k.unknownInMap(n, v, depth)
	}
	return ""
}

func unknownInList[E any](k *knownFields, n *avro.SchemaNode, items []E, depth int) string {
	for _, item := range items {
		if path := k.unknown(n.Items, item, depth+1); path != "" {
			return path
		}
	}
	return ""
}

func (k *knownFields) unknownInMap(n *avro.SchemaNode, v map[string]any, depth int) string {
	n = k.resolve(n)
	fields := k.fields[n]
	for key, member := range v {
		typ := cmp.Or(fields[key], n.Values)
		if typ == nil && fields != nil {
			if len(v) > 1 || k.records[key] != n {
				return "." + key
			}
			typ = n // the tagged form of a union
		}
		if path := k.unknown(typ, member, depth+1); path != "" {
			return "." + key + path
		}
	}
	return ""
}

// resolve returns the record that n refers to, or else n.
func (k *knownFields) resolve(n *avro.SchemaNode) *avro.SchemaNode {
	if n.Name != "" || n.Items != nil || n.Values != nil {
		return n
	}
	return cmp.Or(k.records[n.Type], n)
}

// unknownInUnion returns "" if some branch that can hold records knows all fields of v.
func (k *knownFields) unknownInUnion(union *avro.SchemaNode, v any, depth int) (path string) {
	object, isObject := v.(map[string]any)
	for i := range union.Branches {
		b := k.resolve(&union.Branches[i])
		if isObject && b.Values != nil && len(object) == 1 && object["map"] != nil {
			return "" // either the tagged form or a map with this key
		}
		if isObject && k.fields[b] == nil && b.Values == nil || !isObject && b.Items == nil {
			continue
		}
		lacked := k.unknown(b, v, depth)
		if lacked == "" {
			return ""
		}
		path = cmp.Or(path, lacked)
	}
	if isObject && len(object) == 1 && object["array"] != nil {
		return "" // the tagged form
	}
	return path
}
