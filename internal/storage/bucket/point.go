package bucket

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	pointsDir = "points/"
	purgesDir = "purged/"
)

// A PointID names a restore point. Two attempts may have written one number, and both are valid.
type PointID struct {
	Number int64 `json:"number"` // from 1
	TimeMs int64 `json:"timeMs"` // of the cut, and later than that of every lower number
}

// key is relative to the area Backup.
func (id PointID) key() string {
	return fmt.Sprintf("%s%020d-%d.json.gz", pointsDir, id.Number, id.TimeMs)
}

// A Point is a consistent state of a cluster (ADR 0066).
type Point struct {
	PointID
	ClusterID string `json:"clusterId"`
	// KeyID is the fingerprint of the key of Secrets and of the area of that name. It is empty if both
	// were left out.
	KeyID string `json:"keyId,omitempty"`
	// Metadata holds what is neither a secret nor part of a topic, as package metadata encodes it.
	Metadata []byte `json:"metadata"`
	// Secrets holds the rest, encrypted under the name SecretsName.
	Secrets     []byte       `json:"secrets,omitempty"`
	SecretsName string       `json:"secretsName,omitempty"`
	Topics      []PointTopic `json:"topics"` // ordered by name
}

// A PointTopic is a topic in a restore point.
type PointTopic struct {
	ID       ids.TopicID       `json:"id"`
	Name     string            `json:"name"`
	Replicas int               `json:"replicas"`
	Configs  map[string]string `json:"configs,omitempty"`
	// Link names the link that kept the topic as a copy, or is empty. Its transactions are another cluster's.
	Link string `json:"link,omitempty"`
	// Omitted says why the point has none of the topic's records, or is empty.
	Omitted    Omission         `json:"omitted,omitempty"`
	Partitions []PointPartition `json:"partitions"`
}

// An Omission is the reason for which a topic's records are not backed up.
type Omission string

// The omissions.
const (
	OptedOut Omission = "opted-out"
	NoKey    Omission = "no-key"
)

// A PointPartition is a partition in a restore point. Its manifest, followed by its tail, covers the
// offsets from Start to End, and may begin below Start. If the topic is omitted, Start equals End.
type PointPartition struct {
	Start       ids.Offset      `json:"start,omitempty"`
	End         ids.Offset      `json:"end,omitempty"`
	LeaderEpoch ids.LeaderEpoch `json:"leaderEpoch,omitempty"` // of the partition
	// LastEpoch is the leader epoch of the batch that ends at End.
	LastEpoch ids.LeaderEpoch `json:"lastEpoch,omitempty"`

	// ForeignProducers is set if its producers are those of a link's source, whose ids this cluster also gives out.
	ForeignProducers bool `json:"foreignProducers,omitempty"`

	// Area has the manifest. The tail is in the same one, or in Backup if that is Tiered.
	Area     Area     `json:"area,omitempty"`
	Manifest ObjectID `json:"manifest,omitzero"` // zero if the tail has everything
	// Generation is that of the remote log of a tiered partition, which may be above the manifest's.
	Generation int64   `json:"generation,omitempty"`
	Tail       []Piece `json:"tail,omitempty"`
	Bytes      int64   `json:"bytes,omitempty"` // of the manifest's segments and the tail
	// Borrowed is how many of these bytes are in the backup that the partition was restored from.
	Borrowed int64 `json:"borrowed,omitempty"`

	// Cleaned is the first dirty offset of the local log when a copy was begun, and BegunMs when that was.
	Cleaned ids.Offset `json:"cleaned,omitempty"`
	BegunMs int64      `json:"begunMs,omitempty"`
}

// TailArea returns the area that has the pieces of the tail.
func (p *PointPartition) TailArea() Area {
	if p.Area == Tiered {
		return Backup
	}
	return p.Area
}

func (p *PointPartition) validate() error {
	if p.Start < 0 || p.Start > p.End || p.Area != Tiered && p.Area != Backup && p.Area != Secrets {
		return fmt.Errorf("it has offsets %d to %d in the area %q", p.Start, p.End, p.Area)
	}
	for i, piece := range p.Tail {
		follows := i == 0 || piece.Base == p.Tail[i-1].End
		ends := i < len(p.Tail)-1 || piece.End == p.End
		if !follows || !ends || piece.End <= piece.Base || piece.Position < 0 || piece.Bytes < record.HeaderBytes || piece.Bytes > segmentBytesMax {
			return fmt.Errorf("its tail cannot have a piece of offsets %d to %d and %d bytes", piece.Base, piece.End, piece.Bytes)
		}
	}
	return nil
}

// PutPoint writes a restore point. Everything that it reaches must have been written.
func (b *Bucket) PutPoint(ctx context.Context, p *Point) error {
	packed, err := encodePoint(p, documentBytesMax)
	if err != nil {
		return err
	}
	content := io.NewSectionReader(bytes.NewReader(packed), 0, int64(len(packed)))
	return b.In(Backup).store.Put(ctx, p.key(), content, checksum.Of(packed))
}

// encodePoint refuses a point that a reader with that limit would take for damaged.
func encodePoint(p *Point, bytesMax int) ([]byte, error) {
	encoded := encodeDocument(kindPoint, p)
	if len(encoded) > bytesMax {
		return nil, fmt.Errorf("the restore point takes %d bytes to describe its partitions, and only %d could be read back; set backup.enable=false for some topics",
			len(encoded), bytesMax)
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid, and a Buffer does not fail
	_, _ = w.Write(encoded)
	_ = w.Close()
	return packed.Bytes(), nil
}

// Point downloads a restore point.
func (b *Bucket) Point(ctx context.Context, id PointID) (*Point, error) {
	packed, err := b.In(Backup).store.Get(ctx, id.key(), documentBytesMax)
	if err != nil {
		return nil, err
	}
	return decodePoint(id, packed)
}

func decodePoint(id PointID, packed []byte) (*Point, error) {
	key := string(Backup) + "/" + id.key()
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, damaged(key, err)
	}
	encoded, err := io.ReadAll(io.LimitReader(r, documentBytesMax))
	if err != nil {
		return nil, damaged(key, err)
	}
	p := new(Point)
	if err := decodeDocument(key, kindPoint, encoded, p); err != nil {
		return nil, err
	}
	if p.PointID != id {
		return nil, damaged(key, errOtherObject)
	}
	for _, t := range p.Topics {
		for i := range t.Partitions {
			if err := t.Partitions[i].validate(); err != nil {
				return nil, damaged(key, fmt.Errorf("partition %s-%d: %w", t.Name, i, err))
			}
		}
	}
	return p, nil
}

// Points returns the restore points, oldest first.
func (b *Bucket) Points(ctx context.Context) ([]PointID, error) {
	var all []PointID
	err := b.In(Backup).store.List(ctx, pointsDir, func(o objstore.Object) bool {
		var id PointID
		// A name that does not parse fails the comparison.
		_, _ = fmt.Sscanf(strings.TrimPrefix(o.Key, pointsDir), "%d-%d", &id.Number, &id.TimeMs)
		if id.key() == o.Key {
			all = append(all, id)
		}
		return true
	})
	return all, err
}

// DeletePoints deletes restore points, but nothing that they reach.
func (b *Bucket) DeletePoints(ctx context.Context, points []PointID) error {
	keys := make([]string, len(points))
	for i, id := range points {
		keys[i] = id.key()
	}
	return b.In(Backup).store.Delete(ctx, keys)
}
