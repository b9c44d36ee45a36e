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
	if err := piece.verify(key, buf); err != nil {
		return nil, err
	}
	return buf, nil
}

// Pieces is Piece with one request for several pieces of one object, which are ordered by position and
// do not overlap. It also downloads what lies between them. The results share no memory.
func (b *Bucket) Pieces(ctx context.Context, topic ids.TopicID, pieces []Piece) ([][]byte, error) {
	first, last := pieces[0], pieces[len(pieces)-1]
	key := TailKey(topic, first.Object)
	span := make([]byte, last.Position+last.Bytes-first.Position)
	if err := b.store.GetRange(ctx, key, first.Position, span); err != nil {
		return nil, err
	}
	contents := make([][]byte, len(pieces))
	for i, piece := range pieces {
		contents[i] = slices.Clone(span[piece.Position-first.Position:][:piece.Bytes])
		if err := piece.verify(key, contents[i]); err != nil {
			return nil, err
		}
	}
	return contents, nil
}

func (p Piece) verify(key string, content []byte) error {
	if checksum.Of(content) != p.CRC {
		return damaged(key, fmt.Errorf("the piece of offsets %d to %d: %w", p.Base, p.End-1, errChecksum))
	}
	return nil
}
