package quorum

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	snapshotPrefix       = "image-" // not numeric, unlike the log's files
	snapshotSuffix       = ".image"
	snapshotMagic        = "moldauQS"
	receivedPrefix       = "received-" // a received snapshot that is not installed yet
	snapshotVersion      = 2
	snapshotVersionSole  = 1                 // without peers, for a quorum with no founding entry
	snapshotHeaderBytes  = 8 + 2 + 8 + 8 + 4 // magic, version, index, term, bytes of the voters
	snapshotFileBytesMax = 1 << 30
	snapshotDataBytesMax = snapshotFileBytesMax - 1<<20 // the rest is for the membership
	crcBytes             = 4
)

// snapshotFilePattern matches the names under which snapshots are stored, received and written.
var snapshotFilePattern = regexp.MustCompile(`^(received-)?image-[0-9]{20}-[0-9]{10,}\.image(\.tmp)?$`)

// snapshot is the membership and the state machine's data after applying the entry at Position.
type snapshot struct {
	Position
	members Membership
	data    []byte
}

func snapshotName(p Position) string {
	return fmt.Sprintf("%s%020d-%010d%s", snapshotPrefix, p.Index, p.Term, snapshotSuffix)
}

// writeSnapshot durably writes a snapshot. It does not remove older ones.
func writeSnapshot(fsys vfs.FS, dir string, s snapshot) error {
	content, err := s.encode()
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(fsys, dir, snapshotName(s.Position), content)
}

// writeReceived durably writes a snapshot from another node under a provisional name. It takes
// effect once quorum-state counts its entries as committed. After that, a restart completes the
// installation.
func writeReceived(fsys vfs.FS, dir string, p Position, content []byte) error {
	return vfs.ReplaceFile(fsys, dir, receivedPrefix+snapshotName(p), content)
}

// finishReceived gives a received snapshot its final name, once the log has been restarted after
// it.
func finishReceived(fsys vfs.FS, dir string, p Position) error {
	name := snapshotName(p)
	if err := fsys.Rename(filepath.Join(dir, receivedPrefix+name), filepath.Join(dir, name)); err != nil {
		return fmt.Errorf("renaming a received metadata snapshot: %w", err)
	}
	if err := fsys.SyncDir(dir); err != nil {
		return fmt.Errorf("syncing the name of a received metadata snapshot: %w", err)
	}
	return removeSnapshotsExcept(fsys, dir, name)
}

// newestReceived returns the latest received snapshot that has not been installed. Its position is
// zero if there is none.
func newestReceived(fsys vfs.FS, dir string) (snapshot, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return snapshot{}, fmt.Errorf("listing the metadata directory: %w", err)
	}
	newest := ""
	for _, name := range names {
		if strings.HasPrefix(name, receivedPrefix) && strings.HasSuffix(name, snapshotSuffix) && snapshotFilePattern.MatchString(name) {
			newest = name
		}
	}
	if newest == "" {
		return snapshot{}, nil
	}
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, newest), snapshotFileBytesMax)
	if err != nil {
		return snapshot{}, err
	}
	s, err := decodeSnapshot(content)
	if err != nil {
		return snapshot{}, fmt.Errorf("%w: received snapshot %s: %w", ErrDamaged, filepath.Join(dir, newest), err)
	}
	return s, nil
}

// readSnapshot returns the content of an existing snapshot file.
func readSnapshot(fsys vfs.FS, dir string, p Position) ([]byte, error) {
	return vfs.ReadFile(fsys, filepath.Join(dir, snapshotName(p)), snapshotFileBytesMax)
}

// readNewestSnapshot reads the latest snapshot in dir, and removes older and incomplete ones. Its
// position is zero if there is none.
func readNewestSnapshot(fsys vfs.FS, dir string) (snapshot, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return snapshot{}, fmt.Errorf("listing the metadata directory: %w", err)
	}
	newest := "" // names sort by position
	for _, name := range names {
		if strings.HasPrefix(name, snapshotPrefix) && strings.HasSuffix(name, snapshotSuffix) && snapshotFilePattern.MatchString(name) {
			newest = name
		}
	}
	if newest == "" {
		return snapshot{}, removeSnapshotsExcept(fsys, dir, "")
	}
	path := filepath.Join(dir, newest)
	content, err := vfs.ReadFile(fsys, path, snapshotFileBytesMax)
	if err != nil && !errors.Is(err, vfs.ErrTooLarge) {
		return snapshot{}, err
	}
	var s snapshot
	if err == nil {
		s, err = decodeSnapshot(content)
	}
	if err == nil && snapshotName(s.Position) != newest {
		err = fmt.Errorf("it has index %d and term %d", s.Index, s.Term)
	}
	if err != nil {
		return snapshot{}, fmt.Errorf("%w: snapshot %s: %w", ErrDamaged, path, err)
	}
	return s, removeSnapshotsExcept(fsys, dir, newest)
}

// removeSnapshotsExcept removes all snapshot files but one, including incomplete ones. The removal
// is not synced: a file that reappears after a crash is removed again.
func removeSnapshotsExcept(fsys vfs.FS, dir, kept string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return fmt.Errorf("listing the metadata directory: %w", err)
	}
	for _, name := range names {
		if name == kept || !snapshotFilePattern.MatchString(name) {
			continue
		}
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("removing an old metadata snapshot: %w", err)
		}
	}
	return nil
}

func (s snapshot) encode() ([]byte, error) {
	voters, err := proto.MarshalOptions{Deterministic: true}.Marshal(s.members.Conf)
	if err != nil {
		return nil, fmt.Errorf("encoding the voters of a snapshot: %w", err)
	}
	version := uint16(snapshotVersionSole)
	peers := []byte(nil)
	if s.members.founded() {
		version = snapshotVersion
		peers = appendPeers(nil, s.members.ClusterID, s.members.Peers)
	}
	b := make([]byte, 0, snapshotHeaderBytes+len(voters)+len(peers)+len(s.data)+crcBytes)
	b = append(b, snapshotMagic...)
	b = binary.BigEndian.AppendUint16(b, version)
	b = binary.BigEndian.AppendUint64(b, s.Index)
	b = binary.BigEndian.AppendUint64(b, s.Term)
	b = binary.BigEndian.AppendUint32(b, uint32(len(voters)))
	b = append(append(b, voters...), peers...)
	b = append(b, s.data...)
	return appendCRC(b), nil
}

func appendCRC(b []byte) []byte {
	return binary.BigEndian.AppendUint32(b, checksum.Of(b))
}

func decodeSnapshot(content []byte) (snapshot, error) {
	if len(content) < snapshotHeaderBytes+crcBytes {
		return snapshot{}, fmt.Errorf("it has %d bytes, too few for a snapshot", len(content))
	}
	b := content[:len(content)-crcBytes]
	crc := binary.BigEndian.Uint32(content[len(content)-crcBytes:])
	if !bytes.HasPrefix(b, []byte(snapshotMagic)) {
		return snapshot{}, errors.New("it has no metadata snapshot header")
	}
	b = b[len(snapshotMagic):]
	version := binary.BigEndian.Uint16(b)
	if version != snapshotVersion && version != snapshotVersionSole {
		return snapshot{}, fmt.Errorf("its version is %d but this release supports only versions %d and %d", version, snapshotVersionSole, snapshotVersion)
	}
	if computed := checksum.Of(content[:len(content)-crcBytes]); computed != crc {
		return snapshot{}, fmt.Errorf("its checksum is %08x but that of its contents is %08x", crc, computed)
	}
	s := snapshot{Position: Position{Index: binary.BigEndian.Uint64(b[2:]), Term: binary.BigEndian.Uint64(b[10:])}, members: Membership{Conf: new(raftpb.ConfState), Peers: make(map[uint64]Peer)}}
	votersBytes := binary.BigEndian.Uint32(b[18:])
	b = b[22:]
	if uint64(votersBytes) > uint64(len(b)) {
		return snapshot{}, fmt.Errorf("its voters would take %d of %d bytes", votersBytes, len(b))
	}
	m := &s.members
	if err := proto.Unmarshal(b[:votersBytes], m.Conf); err != nil {
		return snapshot{}, fmt.Errorf("its voters: %w", err)
	}
	if s.Index == 0 || s.Term == 0 || len(m.Conf.GetVoters()) == 0 {
		return snapshot{}, fmt.Errorf("index %d, term %d and %d voters are invalid", s.Index, s.Term, len(m.Conf.GetVoters()))
	}
	s.data = b[votersBytes:]
	if version == snapshotVersionSole {
		return s, nil
	}
	var err error
	m.ClusterID, m.Peers, s.data, err = readPeers(s.data)
	if err == nil && !m.founded() {
		err = errors.New("they name no cluster")
	}
	if err != nil {
		return snapshot{}, fmt.Errorf("its members: %w", err)
	}
	return s, nil
}
