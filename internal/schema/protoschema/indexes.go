package protoschema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

var errIndexes = errors.New("the payload does not start with Protobuf message indexes")

// CutIndexes splits a payload into the message that its indexes name, and the encoded message.
func (s *Schema) CutIndexes(payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 || count > int64(len(payload)) {
		return nil, nil, errIndexes
	}
	rest = payload[n:]
	messages := s.declaring.Messages()
	for range max(count, 1) { // no index is short for [0]
		var index int64
		if count > 0 {
			if index, n = binary.Varint(rest); n <= 0 {
				return nil, nil, errIndexes
			}
			rest = rest[n:]
		}
		if m = s.messageAt(messages, index); m == nil {
			return nil, nil, fmt.Errorf("the schema has no message at index %d", index)
		}
		messages = m.Messages()
	}
	return m, rest, nil
}

// messageAt returns nil if there is no such message. An index that names none in the schema's way of
// counting comes from a client that counts in the other way.
func (s *Schema) messageAt(messages protoreflect.MessageDescriptors, index int64) protoreflect.MessageDescriptor {
	if index < 0 || index >= int64(messages.Len()) {
		return nil
	}
	counted := messages.Get(int(index))
	if counted.IsMapEntry() {
		counted = nil
	} else if _, nested := counted.Parent().(protoreflect.MessageDescriptor); !nested || !s.skipsEntries {
		return counted
	}
	for i := range messages.Len() {
		if m := messages.Get(i); !m.IsMapEntry() {
			if index == 0 {
				return m
			}
			index--
		}
	}
	return counted
}

// AppendIndexes appends the indexes that name m, which is a message of the schema.
func (s *Schema) AppendIndexes(dst []byte, m protoreflect.MessageDescriptor) []byte {
	indexes := indexesOf(m, s.skipsEntries)
	if len(indexes) == 1 && indexes[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, index := range indexes {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}

func indexesOf(m protoreflect.MessageDescriptor, skipEntries bool) []int {
	parent, nested := m.Parent().(protoreflect.MessageDescriptor)
	if !nested {
		return []int{m.Index()}
	}
	before := all(parent.Messages())[:m.Index()]
	if skipEntries {
		before = slices.DeleteFunc(before, protoreflect.MessageDescriptor.IsMapEntry)
	}
	return append(indexesOf(parent, skipEntries), len(before))
}

// FindMessage returns the message that has a name, with or without the package. The name ""
// stands for the first message.
func (s *Schema) FindMessage(name string) (protoreflect.MessageDescriptor, error) {
	messages := all(s.declaring.Messages())
	for i := 0; i < len(messages); i++ {
		m := messages[i]
		if !m.IsMapEntry() && (name == "" || name == string(m.FullName()) || name == localName(m)) {
			return m, nil
		}
		messages = append(messages, all(m.Messages())...)
	}
	if len(messages) == 0 {
		return nil, errors.New("the schema declares no message")
	}
	return nil, fmt.Errorf("the schema has no message %q; its first is %s", name, messages[0].FullName())
}
