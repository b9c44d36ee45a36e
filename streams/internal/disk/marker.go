package disk

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// The user's directory may hold other files. Everything of ours is in subdirectory.
const (
	subdirectory      = "moldau-state"
	databaseDirectory = "db"
	markerFile        = "format.json"
	lockFile          = "lock"
)

const (
	formatVersion  = 1
	maxMarkerBytes = 64 << 10
)

type marker struct {
	Version  int    `json:"version"`
	Instance string `json:"instance"`
	Cluster  string `json:"cluster,omitempty"`
}

func newInstanceID() string { return strings.ToLower(rand.Text()) }

// readMarker returns ErrDamaged for a marker that is missing or makes no sense.
func readMarker(fs vfs.FS, dir string) (marker, error) {
	f, err := fs.Open(fs.PathJoin(dir, markerFile))
	if err != nil {
		return marker{}, classify(dir, err)
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, maxMarkerBytes))
	if err != nil {
		return marker{}, classify(dir, err)
	}
	var m marker
	err = json.Unmarshal(data, &m)
	// The version comes first: a newer format may have given the other fields other types.
	if m.Version > formatVersion {
		return marker{}, fmt.Errorf("state directory %s has format %d, and this version of the library reads format %d; "+
			"run the newer version, or delete the directory to restore the state from the changelogs", dir, m.Version, formatVersion)
	}
	if err != nil || m.Version != formatVersion || m.Instance == "" {
		return marker{}, classify(dir, fmt.Errorf("%s is not valid", markerFile))
	}
	return m, nil
}

// writeMarker replaces the marker atomically.
func writeMarker(fs vfs.FS, dir, instance, cluster string) error {
	data, err := json.Marshal(marker{Version: formatVersion, Instance: instance, Cluster: cluster})
	if err != nil {
		return err
	}
	path := fs.PathJoin(dir, markerFile)
	f, err := fs.Create(path+".tmp", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(append(data, '\n'))
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := fs.Rename(path+".tmp", path); err != nil {
		return err
	}
	parent, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(parent.Sync(), parent.Close())
}
