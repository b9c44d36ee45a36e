package protoschema

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/moldau/moldau/internal/schema"
)

// Incompatibilities implements schema.Schema with the rules of Confluent's registry. Messages are
// matched by name, and fields by number. Enums and services never make a difference.
func (s *Schema) Incompatibilities(writer schema.Schema) []schema.Incompatibility {
	other, ok := writer.(*Schema)
	if !ok {
		return []schema.Incompatibility{{Kind: "FIELD_KIND_CHANGED", Path: "#/", Message: "the {writer} schema is not a Protobuf schema"}}
	}
	reads, writes := s.file, other.file
	c := comparison{seen: map[[2]protoreflect.MessageDescriptor]bool{}}
	if reads.Package() != writes.Package() {
		c.report("PACKAGE_CHANGED", "#/", "the package is %q in the {reader} schema and %q in the {writer} schema", reads.Package(), writes.Package())
	}
	c.messages(reads.Messages(), writes.Messages())
	// The types of fields are queued, so that a long chain of messages does not become a deep recursion.
	for i := 0; i < len(c.queue); i++ {
		c.message(c.queue[i][0], c.queue[i][1])
	}
	return c.found
}

// In the methods of a comparison, r is from the reader's schema and w from the writer's.
type comparison struct {
	found []schema.Incompatibility
	queue [][2]protoreflect.MessageDescriptor
	seen  map[[2]protoreflect.MessageDescriptor]bool
}

func (c *comparison) report(kind, path, format string, args ...any) {
	c.found = append(c.found, schema.Incompatibility{Kind: kind, Path: path, Message: fmt.Sprintf(format, args...)})
}

// pathOf returns the place of a declaration as Confluent spells it, such as #/Order/Item/2.
func pathOf(d protoreflect.Descriptor) string {
	f, ok := d.(protoreflect.FieldDescriptor)
	if !ok {
		return "#/" + strings.ReplaceAll(localName(d), ".", "/")
	}
	parent := f.Parent()
	if o := realOneof(f); o != nil {
		parent = o
	}
	return pathOf(parent) + "/" + strconv.Itoa(int(f.Number()))
}

func describe(f protoreflect.FieldDescriptor) string {
	return fmt.Sprintf("field %s (number %d)", localName(f), f.Number())
}

func (c *comparison) enqueue(r, w protoreflect.MessageDescriptor) {
	if pair := [2]protoreflect.MessageDescriptor{r, w}; r != w && !c.seen[pair] {
		c.seen[pair] = true
		c.queue = append(c.queue, pair)
	}
}

func (c *comparison) messages(reads, writes protoreflect.MessageDescriptors) {
	for _, w := range all(writes) {
		switch r := reads.ByName(w.Name()); {
		case w.IsMapEntry():
		case r == nil:
			c.report("MESSAGE_REMOVED", pathOf(w), "message %s of the {writer} schema is missing in the {reader} schema", localName(w))
		default:
			c.enqueue(r, w)
		}
	}
}

func (c *comparison) message(r, w protoreflect.MessageDescriptor) {
	for _, o := range all(r.Oneofs()) {
		c.joinedFields(o, w)
	}
	for _, o := range all(w.Oneofs()) {
		c.removedMembers(r, o)
	}
	for _, wf := range all(w.Fields()) {
		if rf := r.Fields().ByNumber(wf.Number()); rf != nil {
			c.field(rf, wf)
		} else if wf.Cardinality() == protoreflect.Required {
			c.report("REQUIRED_FIELD_REMOVED", pathOf(wf), "required %s of the {writer} schema is missing in the {reader} schema", describe(wf))
		}
	}
	for _, rf := range all(r.Fields()) {
		if rf.Cardinality() == protoreflect.Required && w.Fields().ByNumber(rf.Number()) == nil {
			c.report("REQUIRED_FIELD_ADDED", pathOf(rf), "required %s of the {reader} schema is missing in the {writer} schema", describe(rf))
		}
	}
	c.messages(r.Messages(), w.Messages())
}

// joinedFields reports a oneof of the reader with fields that the writer can set together.
func (c *comparison) joinedFields(r protoreflect.OneofDescriptor, w protoreflect.MessageDescriptor) {
	var names []string
	oneofs, loose := map[protoreflect.OneofDescriptor]bool{}, 0
	for _, rf := range all(r.Fields()) {
		wf := w.Fields().ByNumber(rf.Number())
		if wf == nil {
			continue
		}
		names = append(names, string(rf.Name()))
		if o := realOneof(wf); o != nil {
			oneofs[o] = true
		} else {
			loose++
		}
	}
	if len(oneofs)+loose < 2 {
		return
	}
	kind := "FIELD_MOVED_TO_EXISTING_ONEOF"
	if loose > 1 {
		kind = "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
	}
	c.report(kind, pathOf(r), "fields %s share oneof %s in the {reader} schema, but not in the {writer} schema", strings.Join(names, ", "), localName(r))
}

// removedMembers reports the fields of a writer's oneof that the reader lacks, unless it lacks the whole oneof.
func (c *comparison) removedMembers(r protoreflect.MessageDescriptor, w protoreflect.OneofDescriptor) {
	var removed []protoreflect.FieldDescriptor
	for _, wf := range all(w.Fields()) {
		if r.Fields().ByNumber(wf.Number()) == nil {
			removed = append(removed, wf)
		}
	}
	if w.IsSynthetic() || len(removed) == w.Fields().Len() && r.Oneofs().ByName(w.Name()) == nil {
		return
	}
	for _, wf := range removed {
		c.report("ONEOF_FIELD_REMOVED", pathOf(wf), "%s of oneof %s in the {writer} schema is missing in the {reader} schema", describe(wf), w.Name())
	}
}

func (c *comparison) field(r, w protoreflect.FieldDescriptor) {
	if kind := c.typeChange(r, w); kind != "" {
		c.report(kind, pathOf(r), "%s has type %s in the {reader} schema and %s in the {writer} schema", describe(r), shortType(r), shortType(w))
		return
	}
	// Like Confluent's registry, this compares only labels that are spelled out.
	numeric := r.Message() == nil && encodingOf(r.Kind()) != protoreflect.BytesKind
	if rl, wl := label(r), label(w); numeric && rl != "" && wl != "" && rl != wl {
		c.report("FIELD_NUMERIC_LABEL_CHANGED", pathOf(r), "%s is %s in the {reader} schema and %s in the {writer} schema", describe(r), rl, wl)
	} else if w.IsPacked() && !r.IsList() { // the reader would set the whole list aside
		c.report("FIELD_NUMERIC_LABEL_CHANGED", pathOf(r), "%s is a single value in the {reader} schema and a packed list in the {writer} schema", describe(r))
	}
}

func shortType(f protoreflect.FieldDescriptor) string {
	return strings.TrimPrefix(strings.ReplaceAll(typeName(f), " .", " "), ".")
}

// typeChange returns the kind of incompatibility between the types of two fields, if there is one.
func (c *comparison) typeChange(r, w protoreflect.FieldDescriptor) string {
	switch {
	case r.IsMap() != w.IsMap(), (r.Message() == nil) != (w.Message() == nil):
		return "FIELD_KIND_CHANGED"
	case r.IsMap():
		return cmp.Or(c.typeChange(r.MapKey(), w.MapKey()), c.typeChange(r.MapValue(), w.MapValue()))
	case r.Message() == nil:
		if encodingOf(r.Kind()) != encodingOf(w.Kind()) {
			return "FIELD_SCALAR_KIND_CHANGED"
		}
	case r.Kind() != w.Kind(): // a group and a message
		return "FIELD_KIND_CHANGED"
	case localName(r.Message()) != localName(w.Message()):
		return "FIELD_NAMED_TYPE_CHANGED"
	default:
		c.enqueue(r.Message(), w.Message())
	}
	return ""
}

// encodingOf returns the same kind for all scalar kinds that can read each other's values.
func encodingOf(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}
