package record

import (
	"encoding/binary"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// Placeholder returns a batch without records that takes up one offset.
func Placeholder(o ids.Offset) Batch {
	b := NewBuilder().Append(NoTimestamp, nil, nil).MustBuild().Emptied()
	b.SetBaseOffset(o)
	return b
}

// OldFormat reports whether p begins with an entry of message format v0 or v1.
func OldFormat(p []byte) (magic int8, old bool) {
	if len(p) <= magicAt || binary.BigEndian.Uint32(p[lengthAt:]) == 0 {
		return 0, false
	}
	magic = int8(p[magicAt])
	return magic, magic == 0 || magic == 1
}
