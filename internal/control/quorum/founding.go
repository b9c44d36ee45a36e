package quorum

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// HasBegun reports whether a data directory has ever taken part in a quorum.
func HasBegun(fsys vfs.FS, dir string) (bool, error) {
	_, err := fsys.Stat(filepath.Join(dir, metadataLog.String(), stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// What AddressesVoter reads at most: a voter without a leader asks several times between two elections.
const (
	firstMessages     = 16
	firstMessageBytes = 1 << 20
)

// AddressesVoter reads the first messages of a quorum connection, and reports whether their sender takes the receiver for a voter.
func AddressesVoter(conn io.Reader) bool {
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
