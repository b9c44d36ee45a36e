package records

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/client/admin"
)

const cursorVersion = 1

// unplaced is the position of a partition that has not been reached yet.
const unplaced = -1

var errBadCursor = admin.Explain(kerr.InvalidRequest, "the cursor is not valid; pass it on unchanged, or start again without one")

// A cursor is all that a scan needs to go on. Its text is URL-safe base64 of varints: the version, the
// direction, topic, from, and each position as the difference to the one before. That takes at most
// six characters a partition while they are within 100 million offsets of each other.
type cursor struct {
	backward  bool
	topic     uint32         // a checksum of the topic's name and id
	from      admin.Position // for the partitions that are still unplaced
	positions []int64        // by partition
}

func (r *route) checksum() uint32 { return crc32.ChecksumIEEE(append([]byte(r.topic), r.id[:]...)) }

func (c cursor) String() string {
	var direction, previous int64
	if c.backward {
		direction = 1
	}
	var b []byte
	for _, n := range []int64{cursorVersion, direction, int64(c.topic), int64(c.from.Kind), c.from.Value, int64(len(c.positions))} {
		b = binary.AppendVarint(b, n)
	}
	for _, position := range c.positions {
		b = binary.AppendVarint(b, position-previous)
		previous = position
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

func parseCursor(text string) (cursor, error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil {
		return cursor{}, errBadCursor
	}
	var numbers []int64
	for len(b) > 0 {
		n, size := binary.Varint(b)
		if size <= 0 {
			return cursor{}, errBadCursor
		}
		numbers, b = append(numbers, n), b[size:]
	}
	const fixed = 6
	if len(numbers) < fixed || numbers[0] != cursorVersion || numbers[3] < 0 || numbers[3] > int64(admin.AtTime) || numbers[4] < 0 ||
		numbers[5] != int64(len(numbers)-fixed) {
		return cursor{}, errBadCursor
	}
	c := cursor{numbers[1] == 1, uint32(numbers[2]), admin.Position{Kind: admin.PositionKind(numbers[3]), Value: numbers[4]}, numbers[fixed:]}
	var position int64
	for i, difference := range c.positions {
		if position += difference; position < unplaced {
			return cursor{}, errBadCursor
		}
		c.positions[i] = position
	}
	return c, nil
}
