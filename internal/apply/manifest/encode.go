package manifest

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// An Object is a mapping that keeps its order.
type Object []Member

// A Member is one key of an Object. Its value is of any type that Decode supports.
type Member struct {
	Key   string
	Value any
}

// WriteYAML writes o so that Decode returns the same values.
func (o Object) WriteYAML(w io.Writer) error {
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	if err := encoder.Encode(o.node()); err != nil {
		return err
	}
	return encoder.Close()
}

// MarshalJSON implements json.Marshaler.
func (o Object) MarshalJSON() ([]byte, error) {
	var tree any
	if err := Decode(Position{node: o.node()}, "the export", &tree); err != nil {
		return nil, err
	}
	return json.Marshal(tree)
}

func (o Object) node() *yaml.Node {
	n := &yaml.Node{Kind: yaml.MappingNode}
	for _, m := range o {
		n.Content = append(n.Content, textNode(m.Key), nodeOf(reflect.ValueOf(m.Value)))
	}
	return n
}

func nodeOf(v reflect.Value) *yaml.Node {
	switch v.Kind() {
	case reflect.Invalid:
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
	case reflect.Pointer, reflect.Interface:
		return nodeOf(v.Elem())
	case reflect.Struct:
		return structObject(v).node()
	case reflect.Map:
		return mapObject(v).node()
	case reflect.Slice:
		return listNode(v)
	}
	if v.Kind() == reflect.String && v.Type() != reflect.TypeFor[json.Number]() {
		return textNode(v.String())
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(v)}
	n.Tag = n.ShortTag()
	return n
}

func structObject(v reflect.Value) (o Object) {
	for _, f := range fieldsOf(v.Type()) {
		value := v.FieldByIndex(f.index)
		empty := value.IsZero() || (value.Kind() == reflect.Map || value.Kind() == reflect.Slice) && value.Len() == 0
		if !f.optional || !empty {
			o = append(o, Member{Key: f.name, Value: value.Interface()})
		}
	}
	return o
}

func mapObject(v reflect.Value) (o Object) {
	for key, value := range v.Seq2() {
		o = append(o, Member{Key: key.String(), Value: value.Interface()})
	}
	slices.SortFunc(o, func(a, b Member) int { return strings.Compare(a.Key, b.Key) })
	return o
}

func listNode(v reflect.Value) *yaml.Node {
	n := &yaml.Node{Kind: yaml.SequenceNode}
	if v.Type().Elem().Kind() == reflect.String {
		n.Style = yaml.FlowStyle
	}
	for i := range v.Len() {
		n.Content = append(n.Content, nodeOf(v.Index(i)))
	}
	return n
}

// needsQuotes matches text that the library would write in a way that it, or a reader of YAML 1.1,
// takes for something else: blocks that start with white space, odd line breaks, and old keywords.
var needsQuotes = regexp.MustCompile(`^\s|[\r\x{85}\x{2028}\x{2029}]|^(?i:<<|y|n|yes|no|on|off|[0-9:]+)$`)

func textNode(text string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if needsQuotes.MatchString(text) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
