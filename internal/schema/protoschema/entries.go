package protoschema

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// A map field has an entry type, which is a nested message. protoc counts it in message indexes, and
// Confluent's Java library does so only if the text spells it out. ADR 0061 has the rules that follow.

// skipsEntriesNote ends the canonical text of a schema whose indexes do not count entry types. Without
// it the text would be one of those whose indexes do: see Schema.settleIndexes.
const skipsEntriesNote = "\n// Message indexes do not count the entry types of maps.\n"

// settleIndexes decides how the records of a schema count the messages of f.
func (s *Schema) settleIndexes(f compiled) {
	s.declaring, s.definite = f.desc, f.explicit
	if f.explicit || !shiftsAny(f.desc.Messages()) {
		return
	}
	// Release 0.2.0 stored exactly this text, and wrote records that count as protoc does.
	stored := printFile(f.desc, false, entriesInPlace)
	s.skipsEntries = strings.TrimSpace(f.text) != strings.TrimSpace(stored)
}

// MayHaveMaps reports whether a schema can have a map, without parsing it. A descriptor in base64 can.
func MayHaveMaps(text string) bool {
	return mapSyntax.MatchString(text) || !strings.Contains(text, ";")
}

var mapSyntax = regexp.MustCompile(`map\s*[</]|map_entry`)

// shifts reports whether an entry type precedes another nested message of m, whose index then depends
// on whether entry types count.
func shifts(m protoreflect.MessageDescriptor) bool {
	nested := m.Messages()
	for i := 1; i < nested.Len(); i++ {
		if nested.Get(i-1).IsMapEntry() && !nested.Get(i).IsMapEntry() {
			return true
		}
	}
	return false
}

func shiftsAny(messages protoreflect.MessageDescriptors) bool {
	return slices.ContainsFunc(all(messages), func(m protoreflect.MessageDescriptor) bool {
		return shifts(m) || shiftsAny(m.Messages())
	})
}

// SkippingEntries returns the schema of a client that never counts entry types, as Confluent's Java
// serializer with normalize.schemas.
func (s *Schema) SkippingEntries() *Schema {
	skipping := *s
	skipping.skipsEntries = shiftsAny(s.declaring.Messages())
	skipping.definite = true
	return &skipping
}

// Outline returns a text that is the same for all forms of a schema, wherever they have their entry types.
func (s *Schema) Outline(normalize bool) string { return printFile(s.file, normalize, entriesLast) }

// CanShareID reports whether a client that sends s may be given the id of stored, which has the same
// Outline. With anyForm, it is enough that both are forms of one .proto file.
func (s *Schema) CanShareID(stored *Schema, normalize, anyForm bool) bool {
	if s.countsNoEntry() && stored.countsNoEntry() {
		return true
	}
	if printFile(s.file, normalize, entriesInPlace) != printFile(stored.file, normalize, entriesInPlace) {
		return false
	}
	sharedByAllForms := !stored.definite && !stored.skipsEntries // as the ids of 0.2.0 have always been
	return anyForm || sharedByAllForms || !s.definite || s.skipsEntries == stored.skipsEntries
}

func (s *Schema) countsNoEntry() bool { return s.skipsEntries || !shiftsAny(s.declaring.Messages()) }

// moveLast moves the elements that match behind the others, and keeps the order within both parts.
func moveLast[T any](items []T, match func(T) bool) []T {
	var front, back []T
	for _, item := range items {
		if match(item) {
			back = append(back, item)
		} else {
			front = append(front, item)
		}
	}
	return append(front, back...)
}

// moveEntriesLast takes entry types out of the count. Before linking, it moves only the implicit ones,
// because the option of an explicit one is not interpreted yet.
func moveEntriesLast(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		m.NestedType = moveLast(m.NestedType, func(n *descriptorpb.DescriptorProto) bool { return n.GetOptions().GetMapEntry() })
		moveEntriesLast(m.NestedType)
	}
}

// renameEntries gives entry types the names that protoc demands. For a DynamicMessage, Confluent's Java
// library derives others, such as labelsEntry.
func renameEntries(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		entries := map[string]*descriptorpb.DescriptorProto{}
		for _, nested := range m.NestedType {
			if declaresEntry(nested.GetOptions()) {
				entries[nested.GetName()] = nested
			}
		}
		for _, f := range m.Field {
			start := strings.LastIndexByte(f.GetTypeName(), '.') + 1
			qualifier, name := f.GetTypeName()[:start], f.GetTypeName()[start:]
			entry := entries[name]
			if entry == nil || qualifier != "" && !strings.HasSuffix("."+qualifier, "."+m.GetName()+".") {
				continue
			}
			entry.Name = new(entryName(f.GetName()))
			f.TypeName = new(qualifier + entry.GetName())
		}
		renameEntries(m.NestedType)
	}
}

func declaresEntry(options *descriptorpb.MessageOptions) bool {
	return options.GetMapEntry() || slices.ContainsFunc(options.GetUninterpretedOption(), func(o *descriptorpb.UninterpretedOption) bool {
		return len(o.Name) == 1 && o.Name[0].GetNamePart() == "map_entry" && o.GetIdentifierValue() == "true"
	})
}

func entryName(field string) string {
	return defaultJSONName(protoreflect.Name("_"+field)) + "Entry"
}
