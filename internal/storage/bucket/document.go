package bucket

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// formatVersion is the version of every kind of document.
	formatVersion = 1
	// documentBytesMax holds a manifest with about a million producers.
	documentBytesMax = 512 << 20
)

// The kinds of documents.
const (
	kindOwner    = "moldau.owner"
	kindCommit   = "moldau.commit"
	kindManifest = "moldau.manifest"
	kindPage     = "moldau.page"
	kindIndex    = "moldau.index"
	kindPoint    = "moldau.point"
	kindPurge    = "moldau.purge"

	kindPlan      = "moldau.plan"
	kindPlanStart = "moldau.plan.start"
)

var (
	// ErrDamaged means that an object does not have the content that was written.
	ErrDamaged = errors.New("the object is damaged")
	// ErrNewerFormat means that an object was written by a later release.
	ErrNewerFormat = errors.New("the object has a newer format; upgrade Moldau")
)

// IsLost reports whether an error means that an object is missing or damaged, so that reading it
// again will not help until someone restores it.
func IsLost(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrSize) || errors.Is(err, objstore.ErrDecrypt)
}

func damaged(key string, cause error) error {
	return fmt.Errorf("reading %s: %w: %v", key, ErrDamaged, cause)
}

// document is the envelope of everything in a bucket but record batches.
type document struct {
	Format  string          `json:"format"`
	Version int             `json:"version"`
	CRC     uint32          `json:"crc32c"` // of the bytes of Content
	Content json.RawMessage `json:"content"`
}

func encodeDocument(kind string, content any) []byte {
	// No type of this package can fail to marshal.
	raw, _ := json.Marshal(content)
	encoded, _ := json.Marshal(document{Format: kind, Version: formatVersion, CRC: checksum.Of(raw), Content: raw})
	return encoded
}

// decodeDocument decodes the object with the given key into content.
func decodeDocument(key, kind string, encoded []byte, content any) error {
	var d document
	if err := json.Unmarshal(encoded, &d); err != nil {
		return damaged(key, err)
	}
	switch {
	case d.Format != kind || d.Version < 1:
		return damaged(key, fmt.Errorf("it is %q version %d, not %q", d.Format, d.Version, kind))
	case d.Version > formatVersion:
		return fmt.Errorf("reading %s: %w (its version is %d)", key, ErrNewerFormat, d.Version)
	case checksum.Of(d.Content) != d.CRC:
		return damaged(key, errChecksum)
	}
	if err := json.Unmarshal(d.Content, content); err != nil {
		return damaged(key, err)
	}
	return nil
}

var (
	errChecksum    = errors.New("its checksum does not match")
	errOtherObject = errors.New("it has the content of another object")
)
