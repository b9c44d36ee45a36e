package quorum

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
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

// FindMisplacedLog returns the path of a metadata log in one of others if dir has none, and ""
// otherwise. Starting a new log in dir would then create a different cluster.
func FindMisplacedLog(fsys vfs.FS, dir string, others []string) (string, error) {
	name := metadataLog.String()
	if _, err := fsys.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, other := range others {
		if _, err := fsys.Stat(filepath.Join(other, name)); err == nil { // a failing disk counts as having none
			return filepath.Join(other, name), nil
		}
	}
	return "", nil
}

// Check returns the error that Open would return if the directory is unfit to vote. A node that has
// never voted is fit. Like Open, it truncates a torn tail of the metadata log, but it creates
// nothing.
func Check(cfg Config) error {
	if cfg.DirectoryID.IsZero() && !cfg.bootstrapsAlone() {
		return nil // a directory without an id is new
	}
	dir := filepath.Join(cfg.Dir, metadataLog.String())
	if _, err := cfg.FS.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return (&Member{cfg: cfg, dir: dir}).checkNew()
	}
	m, err := OpenMember(cfg, discardState{}, nil)
	if err != nil {
		return err
	}
	return m.Close()
}

// discardState is the state machine for Check. It ignores the snapshot.
type discardState struct{ StateMachine }

func (discardState) Restore(ids.Offset, ids.LeaderEpoch, []byte) error { return nil }
