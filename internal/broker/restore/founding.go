package restore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	foundingFile     = log.RestoreFile
	foundingVersion  = 1
	foundingBytesMax = 1 << 30
)

// A Founding is what a restore leaves in a controller's metadata directory, for the first active controller.
type Founding struct {
	ClusterID string
	// Entries are the first of the metadata log. All but the last may be replayed twice.
	Entries    [][]metadata.Record
	ownerEpoch int64
	dir        string
}

// foundingDocument is the file, and foundingContent its Content.
type foundingDocument struct {
	Version int             `json:"version"`
	CRC     uint32          `json:"crc32c"`
	Content json.RawMessage `json:"content"`
}

type foundingContent struct {
	ClusterID  string   `json:"clusterId"`
	OwnerEpoch int64    `json:"ownerEpoch"`
	Entries    [][]byte `json:"entries"`
}

// checkDirectories fails if a directory of the node has anything but what an earlier run has left.
func checkDirectories(fsys vfs.FS, cfg *config.Broker) error {
	dirs := append(slices.Clip(cfg.LogDirs), cfg.MetadataLogDir)
	for _, dir := range dirs {
		names, err := fsys.List(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("listing %s: %w", dir, err)
		}
		names = slices.DeleteFunc(names, func(name string) bool {
			leftover := dir == cfg.MetadataLogDir && (name == foundingFile || name == foundingFile+vfs.TmpSuffix)
			return leftover || name == "lost+found" || slices.Contains(dirs, filepath.Join(dir, name))
		})
		if len(names) > 0 {
			return fmt.Errorf("%s is not empty (it has %s), and a restore needs a new cluster; stop the node and move that away, or configure other directories",
				dir, prose.FirstNames(names))
		}
	}
	return nil
}

// writeFounding durably replaces the file. secrets may be nil.
func writeFounding(fsys vfs.FS, dir string, p *plan, secrets *metadata.Image) error {
	content := foundingContent{ClusterID: p.ClusterID, OwnerEpoch: p.OwnerEpoch, Entries: p.Entries}
	if secrets != nil {
		content.Entries = append(envelopes(settingsOf(secrets)), p.Entries...)
	}
	// Neither type can fail to marshal.
	raw, _ := json.Marshal(content)
	encoded, _ := json.Marshal(foundingDocument{Version: foundingVersion, CRC: checksum.Of(raw), Content: raw})
	if err := fsys.MkdirAll(dir); err != nil {
		return fmt.Errorf("creating %s: %w", dir, err)
	}
	if err := vfs.ReplaceFile(fsys, dir, foundingFile, encoded); err != nil {
		return err
	}
	return fsys.SyncFS(dir) // for the directories that were created
}

// ReadFounding returns what a restore has left in a metadata directory, or nil.
func ReadFounding(fsys vfs.FS, dir string) (*Founding, error) {
	const advice = "run moldau restore again"
	encoded, err := fileio.ReadSmallFile(fsys, dir, foundingFile, foundingBytesMax)
	if err != nil || encoded == nil {
		return nil, err
	}
	var document foundingDocument
	var content foundingContent
	err = json.Unmarshal(encoded, &document)
	switch {
	case err != nil:
	case document.Version > foundingVersion:
		return nil, fmt.Errorf("%s was written by a later release; start the node with that one", filepath.Join(dir, foundingFile))
	case checksum.Of(document.Content) != document.CRC:
		err = errors.New("its checksum does not match")
	default:
		err = json.Unmarshal(document.Content, &content)
	}
	f := &Founding{ClusterID: content.ClusterID, Entries: make([][]metadata.Record, len(content.Entries)), ownerEpoch: content.OwnerEpoch, dir: dir}
	for i := 0; i < len(content.Entries) && err == nil; i++ {
		f.Entries[i], err = metadata.ReadEnvelope(content.Entries[i])
	}
	if err != nil {
		return nil, fileio.Damaged(dir, foundingFile, advice, err)
	}
	return f, nil
}

// Settle removes the file once the cluster has been founded. It fails if that was done without these entries.
func (f *Founding) Settle(fsys vfs.FS, img *metadata.Image) error {
	if img.ClusterID() != f.ClusterID || img.RemoteOwner().Claimed < f.ownerEpoch {
		return fmt.Errorf("moldau restore has prepared %s for cluster %s, but a controller without that restore has founded cluster %s; "+
			"stop all nodes, empty their directories, run moldau restore for every controller, and start them again", f.dir, f.ClusterID, img.ClusterID())
	}
	if err := fsys.Remove(filepath.Join(f.dir, foundingFile)); err != nil {
		return err
	}
	return fsys.SyncDir(f.dir)
}
