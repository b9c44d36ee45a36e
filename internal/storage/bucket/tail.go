package bucket

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	tailsDir   = "tails/"
	tailSuffix = ".tail"
)

// A Piece is a run of one partition's batches in a tail object, which holds such runs of several
// partitions of a topic and nothing else. Its last batch ends at End, and its first may begin below Base.
type Piece struct {
	Object   ObjectID   `json:"object"`
	Base     ids.Offset `json:"base"`
	End      ids.Offset `json:"end"`
	Position int64      `json:"position,omitempty"`
	Bytes    int64      `json:"bytes"`
	CRC      uint32     `json:"crc32c"`
}

// TailKey returns the key of a tail object.
func TailKey(topic ids.TopicID, id ObjectID) string {
	return topicsDir + topicDir(topic) + tailsDir + id.String() + tailSuffix
}

// PutTail writes a tail object for the point with the given number.
func (b *Bucket) PutTail(ctx context.Context, topic ids.TopicID, point int64, content *io.SectionReader, crc uint32) (ObjectID, error) {
	id := newObjectID(point)
	return id, b.store.Put(ctx, TailKey(topic, id), content, crc)
}

// Piece downloads and verifies a piece of a tail. It returns the batches in buf if they fit.
func (b *Bucket) Piece(ctx context.Context, topic ids.TopicID, piece Piece, buf []byte) ([]byte, error) {
	key := TailKey(topic, piece.Object)
	buf = slices.Grow(buf[:0], int(piece.Bytes))[:piece.Bytes]
	if err := b.store.GetRange(ctx, key, piece.Position, buf); err != nil {
		return nil, err
	}
	if checksum.Of(buf) != piece.CRC {
		return nil, damaged(key, fmt.Errorf("the piece of offsets %d to %d: %w", piece.Base, piece.End-1, errChecksum))
	}
	return buf, nil
}
