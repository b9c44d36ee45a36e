package quorum

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// HasState reports whether a data directory has ever taken part in a quorum.
func HasState(fsys vfs.FS, dir string) (bool, error) {
	_, err := fsys.Stat(filepath.Join(dir, metadataLog.String(), stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// Limits on what ExpectsVoter reads. A voter without a leader sends several probes between two
// elections.
const (
	firstMessages     = 16
	firstMessageBytes = 1 << 20
)

// ExpectsVoter reads the first messages of a quorum connection, and reports whether their sender
// considers the receiver a voter.
func ExpectsVoter(conn io.Reader) bool {
	for range firstMessages {
		frame, err := peer.Receive(conn, firstMessageBytes)
		if err != nil {
			return false
		}
		if m, err := DecodeMessage(frame); err == nil && m.Raft != nil {
			return true
		}
	}
	return false
}
