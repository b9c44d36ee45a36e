package protoschema

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/reflect/protoreflect"
)

var errIndexes = errors.New("the payload does not start with Protobuf message indexes")

// CutIndexes splits a payload into the message of file that its indexes name, and the encoded message.
func CutIndexes(file protoreflect.FileDescriptor, payload []byte) (m protoreflect.MessageDescriptor, rest []byte, err error) {
	count, n := binary.Varint(payload)
	if n <= 0 || count < 0 || count > int64(len(payload)) {
		return nil, nil, errIndexes
	}
	rest = payload[n:]
	messages := file.Messages()
	for range max(count, 1) { // no index is short for [0]
		var index int64
		if count > 0 {
			if index, n = binary.Varint(rest); n <= 0 {
				return nil, nil, errIndexes
			}
			rest = rest[n:]
		}
		if m = messageAt(messages, index); m == nil {
			return nil, nil, fmt.Errorf("the schema has no message at index %d", index)
		}
		messages = m.Messages()
	}
	return m, rest, nil
}

// messageAt returns nil if there is no such message. A map entry is never a record's type, so an index
// that names one comes from a writer that does not count them, as Confluent's for Java may not.
func messageAt(messages protoreflect.MessageDescriptors, index int64) protoreflect.MessageDescriptor {
	if index < 0 || index >= int64(messages.Len()) {
		return nil
	}
	if m := messages.Get(int(index)); !m.IsMapEntry() {
		return m
	}
	declared := slices.DeleteFunc(all(messages), protoreflect.MessageDescriptor.IsMapEntry)
	if index >= int64(len(declared)) {
		return nil
	}
	return declared[index]
}

// AppendIndexes appends the indexes that name m within its file.
func AppendIndexes(dst []byte, m protoreflect.MessageDescriptor) []byte {
	indexes := make([]int, 0, 8)
	for ok := true; ok; m, ok = m.Parent().(protoreflect.MessageDescriptor) {
		indexes = append(indexes, m.Index())
	}
	if len(indexes) == 1 && indexes[0] == 0 {
		return append(dst, 0)
	}
	dst = binary.AppendVarint(dst, int64(len(indexes)))
	for _, index := range slices.Backward(indexes) {
		dst = binary.AppendVarint(dst, int64(index))
	}
	return dst
}

// FindMessage returns the message of file that has a name, with or without the package. The name ""
// stands for the first message.
func FindMessage(file protoreflect.FileDescriptor, name string) (protoreflect.MessageDescriptor, error) {
	messages := all(file.Messages())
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
