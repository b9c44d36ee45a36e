package bundle

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/base/redact"
	"github.com/moldau/moldau/internal/kafka/wire"
)

const (
	// formatVersion changes when a file or a field changes its meaning, not when one is added.
	formatVersion = 1
	// folder holds all files of an archive.
	folder = "moldau-bundle/"
	// causeBytesMax bounds Gap.Cause, which may join the errors of thousands of topics.
	causeBytesMax = 1000
)

// Manifest says what an archive has and lacks. It is the last file.
type Manifest struct {
	Version   int       `json:"version"`
	Collector string    `json:"collector"` // the version of the command
	ClusterID string    `json:"cluster_id"`
	Started   time.Time `json:"started"`
	Finished  time.Time `json:"finished"`
	Complete  bool      `json:"complete"` // nothing is missing
	Missing   []Gap     `json:"missing"`
	Notes     []string  `json:"notes"` // what was not asked for
	Files     []File    `json:"files"`
}

// A Gap is a file or a folder that is absent or incomplete.
type Gap struct {
	Path  string `json:"path"`
	Cause string `json:"cause"`
}

// A File is an entry of the archive.
type File struct {
	Path  string `json:"path"`
	Bytes int    `json:"bytes"`
}

// archive writes files as they arrive. It is safe for concurrent use.
type archive struct {
	bytesMax int64

	mu       sync.Mutex
	packer   *gzip.Writer
	files    *tar.Writer
	manifest Manifest
	bytes    int64
	err      error // of the first write that failed
}

func newArchive(w io.Writer, opts *Options) *archive {
	packer := gzip.NewWriter(w)
	return &archive{
		bytesMax: opts.BytesMax,
		packer:   packer,
		files:    tar.NewWriter(packer),
		manifest: Manifest{Version: formatVersion, Collector: opts.Version, Started: time.Now().UTC(), Missing: []Gap{}, Notes: []string{}, Files: []File{}},
	}
}

// add records the outcome of reading a file. With both data and an error, the file is incomplete.
func (a *archive) add(path string, data []byte, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case data == nil:
	case a.bytes+int64(len(data)) > a.bytesMax:
		err = fmt.Errorf("the bundle would exceed %s; raise --max-bytes, or choose nodes with --nodes", prose.Bytes(a.bytesMax))
	default:
		a.writeLocked(path, data)
		a.bytes += int64(len(data))
		a.manifest.Files = append(a.manifest.Files, File{Path: path, Bytes: len(data)})
		if err != nil {
			err = fmt.Errorf("incomplete: %w", err)
		}
	}
	if err != nil {
		cause := redact.Message(strings.ReplaceAll(err.Error(), "\n", "; "))
		a.manifest.Missing = append(a.manifest.Missing, Gap{Path: path, Cause: wire.ClipText(cause, causeBytesMax)})
	}
}

func (a *archive) miss(path string, err error) { a.add(path, nil, err) }

func (a *archive) note(text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.Contains(a.manifest.Notes, text) {
		a.manifest.Notes = append(a.manifest.Notes, text)
	}
}

func (a *archive) writeLocked(path string, data []byte) {
	if a.err == nil {
		a.err = a.files.WriteHeader(&tar.Header{Name: folder + path, Mode: 0o600, Size: int64(len(data)), ModTime: time.Now().Truncate(time.Second)})
	}
	if a.err == nil {
		_, a.err = a.files.Write(data)
	}
}

// close adds the manifest, and ends the archive.
func (a *archive) close(clusterID string) (*Manifest, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	m := &a.manifest
	m.ClusterID = clusterID
	m.Finished = time.Now().UTC()
	m.Complete = len(m.Missing) == 0
	slices.SortFunc(m.Files, func(a, b File) int { return strings.Compare(a.Path, b.Path) })
	slices.SortFunc(m.Missing, func(a, b Gap) int { return strings.Compare(a.Path, b.Path) })
	slices.Sort(m.Notes)
	text, err := json.MarshalIndent(m, "", "  ")
	a.writeLocked("manifest.json", append(text, '\n'))
	if err := cmp.Or(err, a.err, a.files.Close(), a.packer.Close()); err != nil {
		return nil, fmt.Errorf("writing the archive: %w", err)
	}
	return m, nil
}
