package quorum

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	memberFile         = "quorum-member"
	memberFileBytesMax = 64 << 10
	memberVersion      = 1
)

// memberRecord is the content of quorum-member: a directory's role in a quorum of several voters.
// It is made durable before the directory responds to a bootstrap probe, before it first votes, and
// before it discards entries that it has acknowledged.
type memberRecord struct {
	Identity
	role      role
	id        uint64 // the current or last Raft id; 0 if the directory has never voted
	firstSeen []Peer // the first directory seen of each configured voter, sorted by node
}

// role is what a directory may do in the quorum. The values are stored in quorum-member.
type role string

const (
	roleSole    role = ""          // always the only voter; has no quorum-member or founding entry
	roleForming role = "forming"   // empty, and waiting for decideBootstrap
	roleVoter   role = "voter"     // votes under its initial or its admitted Raft id
	roleLearner role = "follower"  // has never voted, and follows until it is admitted
	roleRetired role = "succeeded" // was removed or replaced as a voter, and follows
)

// writeMemberRecord atomically and durably replaces quorum-member.
func writeMemberRecord(fsys vfs.FS, dir string, s memberRecord) error {
	return vfs.ReplaceFile(fsys, dir, memberFile, s.encode())
}

// readMemberRecord reads quorum-member. found is false if the file does not exist.
func readMemberRecord(fsys vfs.FS, dir string) (s memberRecord, found bool, err error) {
	path := filepath.Join(dir, memberFile)
	content, err := vfs.ReadFile(fsys, path, memberFileBytesMax)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return memberRecord{}, false, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return memberRecord{}, true, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return memberRecord{}, false, err
	}
	if s, err = decodeMemberRecord(string(content)); err != nil {
		return memberRecord{}, true, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	return s, true, nil
}

// hasJoined reports whether log.QuorumFile exists and holds this data directory's id. That file is
// outside the metadata log's directory, and is durable before the node votes. Without it, wiping
// only the log's directory would make the node look new under an unchanged directory id, and it
// would vote again under a Raft id whose votes it has forgotten.
func (c *Config) hasJoined() (bool, error) {
	content, err := vfs.ReadFile(c.FS, filepath.Join(c.Dir, log.QuorumFile), memberFileBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return string(content) == c.joinedMarker(), err
}

// checkNew rejects a directory that has no quorum-member although it has been a member.
func (m *Member) checkNew() error {
	joined, err := m.cfg.hasJoined()
	if joined {
		return m.lostStateError("it is empty, but this node has been a quorum member with its former contents")
	}
	return err
}

func (c *Config) joinedMarker() string { return c.DirectoryID.String() + "\n" }

func (m *Member) markJoined() error {
	if joined, err := m.cfg.hasJoined(); joined || err != nil {
		return err
	}
	return vfs.ReplaceFile(m.cfg.FS, m.cfg.Dir, log.QuorumFile, []byte(m.cfg.joinedMarker()))
}

// encode returns one name and value per line. The last line is the CRC-32C of the others.
func (s memberRecord) encode() []byte {
	b := fmt.Appendf(nil, "version %d\nnode %d\ndirectory %s\nrole %s\nid %d\n", memberVersion, s.Node, s.Directory, s.role, s.id)
	for _, w := range s.firstSeen {
		b = fmt.Appendf(b, "with %d %s %q\n", w.Node, w.Directory, w.Endpoint)
	}
	return fmt.Appendf(b, "crc %08x\n", checksum.Of(b))
}

func decodeMemberRecord(text string) (memberRecord, error) {
	var s memberRecord
	var version int
	var directory string
	lines := strings.SplitAfter(text, "\n")
	if len(lines) < 6 {
		return s, fmt.Errorf("it has %d lines", len(lines))
	}
	if _, err := fmt.Sscanf(strings.Join(lines[:5], ""), "version %d\nnode %d\ndirectory %s\nrole %s\nid %d\n", &version, &s.Node, &directory, &s.role, &s.id); err != nil {
		return s, fmt.Errorf("its first lines: %w", err)
	}
	if version != memberVersion {
		return s, fmt.Errorf("its version is %d but this release supports only version %d", version, memberVersion)
	}
	if s.role != roleForming && s.role != roleVoter && s.role != roleLearner && s.role != roleRetired || (s.role == roleVoter || s.role == roleRetired) != (s.id > 0) {
		return s, fmt.Errorf("role %q with raft id %d is invalid", s.role, s.id)
	}
	var err error
	if s.Directory, err = ids.ParseUUID(directory); err != nil {
		return s, fmt.Errorf("its directory: %w", err)
	}
	for _, line := range lines[5:] {
		var w Peer
		if !strings.HasPrefix(line, "with ") {
			break
		}
		if _, err := fmt.Sscanf(line, "with %d %s %q\n", &w.Node, &directory, &w.Endpoint); err != nil {
			return s, fmt.Errorf("%q: %w", line, err)
		}
		if w.Directory, err = ids.ParseUUID(directory); err != nil {
			return s, fmt.Errorf("%q: %w", line, err)
		}
		s.firstSeen = append(s.firstSeen, w)
	}
	// Comparing with the re-encoded record verifies the CRC and every other byte.
	if text != string(s.encode()) {
		return s, errors.New("its checksum does not match its contents")
	}
	return s, nil
}
