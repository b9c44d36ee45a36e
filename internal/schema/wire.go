package schema

import (
	"encoding/binary"
	"fmt"
)

// The first byte of Confluent's wire format says what identifies the schema.
const (
	magicID   = 0 // a big-endian int32 follows
	magicGUID = 1 // 16 bytes follow
)

// The record headers that can hold the prefix, which the key or the value then lacks.
const (
	KeyHeader   = "__key_schema_id"
	ValueHeader = "__value_schema_id"
)

// A Tag identifies the schema of a record's key or value: by ID or, if that is -1, by GUID.
type Tag struct {
	ID   int32
	GUID [16]byte
}

// CutTag splits data into its tag and what follows it.
func CutTag(data []byte) (tag Tag, rest []byte, ok bool) {
	switch {
	case len(data) >= 5 && data[0] == magicID:
		tag.ID = int32(binary.BigEndian.Uint32(data[1:]))
		return tag, data[5:], tag.ID >= 0
	case len(data) >= 17 && data[0] == magicGUID:
		return Tag{ID: -1, GUID: [16]byte(data[1:])}, data[17:], true
	}
	return tag, nil, false
}

// AppendID appends the prefix of a record that has the schema with this id.
func AppendID(dst []byte, id int) []byte {
	return binary.BigEndian.AppendUint32(append(dst, magicID), uint32(id))
}

// UUID returns the GUID as the registry spells it.
func (t Tag) UUID() string {
	g := t.GUID
	return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
}

func (t Tag) String() string {
	if t.ID < 0 {
		return "schema " + t.UUID()
	}
	return fmt.Sprintf("schema id %d", t.ID)
}
