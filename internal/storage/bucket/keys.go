package bucket

import (
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// The folders at the top of a bucket.
const (
	ownersDir  = "owners/"
	commitsDir = "commits/"
	topicsDir  = "topics/"
)

// The folders of a partition.
const (
	manifestsDir = "manifests/"
	segmentsDir  = "segments/"
)

// SegmentSuffix ends the key of every segment.
const SegmentSuffix = ".segment"

// Partition identifies a partition by the id of its topic, so that a topic which is created again
// under the same name shares no object with its predecessor.
type Partition struct {
	Topic  ids.TopicID `json:"topicId"`
	Number int32       `json:"number"`
}

// ObjectID distinguishes an object from all others of its partition. The zero value names none.
type ObjectID struct {
	// Generation is that of the commit for which the object was written.
	Generation int64
	// Nonce is random, because several attempts and several leaders may write for one generation.
	Nonce uint64
}

func newObjectID(generation int64) ObjectID {
	return ObjectID{Generation: generation, Nonce: rand.Uint64()}
}

// IsZero reports whether id names no object.
func (id ObjectID) IsZero() bool { return id == ObjectID{} }

func (id ObjectID) String() string { return fmt.Sprintf("%d-%016x", id.Generation, id.Nonce) }

// MarshalText implements encoding.TextMarshaler.
func (id ObjectID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It accepts only what String returns.
func (id *ObjectID) UnmarshalText(text []byte) error {
	generation, nonce, _ := strings.Cut(string(text), "-")
	// A part that does not parse fails the comparison below.
	id.Generation, _ = strconv.ParseInt(generation, 10, 64)
	id.Nonce, _ = strconv.ParseUint(nonce, 16, 64)
	if id.String() != string(text) {
		return fmt.Errorf("%q is not an object id", text)
	}
	return nil
}

// topicDir names a topic's folder. Unlike base64, hexadecimal is safe where names ignore case.
func topicDir(id ids.TopicID) string { return hex.EncodeToString(id[:]) + "/" }

// TopicPrefixes returns the prefixes that hold all objects of a topic, in the order in which to
// delete them.
func TopicPrefixes(id ids.TopicID) []string {
	return []string{commitsDir + topicDir(id), topicsDir + topicDir(id)}
}

func (p Partition) path() string { return topicDir(p.Topic) + strconv.Itoa(int(p.Number)) + "/" }

func (p Partition) objectsPrefix() string { return topicsDir + p.path() }

// Prefixes returns the prefixes that hold all objects of the partition.
func (p Partition) Prefixes() []string { return []string{p.CommitsPrefix(), p.objectsPrefix()} }

// CommitsPrefix returns the prefix of the partition's commit objects.
func (p Partition) CommitsPrefix() string { return commitsDir + p.path() }

// SegmentKey returns the key of a segment's object. Keys sort by base offset.
func (p Partition) SegmentKey(s Segment) string {
	return fmt.Sprintf("%s%s%020d-%s%s", p.objectsPrefix(), segmentsDir, s.Base, s.ID, SegmentSuffix)
}

// ManifestKey returns the key of a manifest.
func (p Partition) ManifestKey(id ObjectID) string {
	return p.objectsPrefix() + manifestsDir + id.String() + ".manifest"
}

func (p Partition) pageKey(id ObjectID) string {
	return p.objectsPrefix() + manifestsDir + id.String() + ".page"
}

// CommitKey returns the key of the commit object of a generation.
func (p Partition) CommitKey(generation int64) string {
	return p.CommitsPrefix() + numberedName(generation)
}

// OwnerKey returns the key of the owner object of an epoch.
func OwnerKey(epoch int64) string { return ownersDir + numberedName(epoch) }

func numberedName(n int64) string { return fmt.Sprintf("%020d.json", n) }

// parseNumberedKey returns the number of a commit or owner object directly below prefix.
func parseNumberedKey(prefix, key string) (n int64, ok bool) {
	n, err := strconv.ParseInt(strings.TrimSuffix(path.Base(key), ".json"), 10, 64)
	return n, err == nil && n > 0 && key == prefix+numberedName(n)
}

// parseCommitKey returns the partition and the generation of a commit object.
func parseCommitKey(key string) (p Partition, generation int64, ok bool) {
	parts := strings.Split(key, "/")
	if len(parts) != 4 {
		return Partition{}, 0, false
	}
	// A part that does not parse gives another prefix, which parseNumberedKey rejects.
	topic, _ := hex.DecodeString(parts[1])
	number, _ := strconv.ParseUint(parts[2], 10, 31)
	copy(p.Topic[:], topic)
	p.Number = int32(number)
	generation, ok = parseNumberedKey(p.CommitsPrefix(), key)
	return p, generation, ok
}

// parseObjectKey returns the id of a segment, manifest or page of p. It rejects every other key, so
// that objects of other programs and of later releases are left alone.
func (p Partition) parseObjectKey(key string) (id ObjectID, ok bool) {
	name := strings.TrimSuffix(path.Base(key), path.Ext(key))
	if id.UnmarshalText([]byte(name)) == nil {
		return id, key == p.ManifestKey(id) || key == p.pageKey(id)
	}
	s, ok := p.parseSegmentKey(key)
	return s.ID, ok
}

// parseSegmentKey returns the id and the base offset of a segment of p.
func (p Partition) parseSegmentKey(key string) (s Segment, ok bool) {
	digits, rest, _ := strings.Cut(strings.TrimSuffix(path.Base(key), SegmentSuffix), "-")
	base, err := strconv.ParseInt(digits, 10, 64)
	if err != nil || s.ID.UnmarshalText([]byte(rest)) != nil {
		return Segment{}, false
	}
	s.Base = ids.Offset(base)
	return s, key == p.SegmentKey(s)
}
