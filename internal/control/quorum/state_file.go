package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/vfs"
)

const (
	stateFile         = "quorum-state" // Kafka's name; Kafka's content is JSON
	stateFileBytesMax = 4096
	stateVersion      = 1
	stateVersionCut   = 2 // adds the "cut" line
)

// storedState is the content of quorum-state.
type storedState struct {
	State
	cut uint64 // the first index of a truncation in progress, or 0
}

// writeState atomically and durably replaces quorum-state.
func writeState(fsys vfs.FS, dir string, s storedState) error {
	return vfs.ReplaceFile(fsys, dir, stateFile, s.encode())
}

// readState reads quorum-state. found is false if the file does not exist.
func readState(fsys vfs.FS, dir string) (s storedState, found bool, err error) {
	path := filepath.Join(dir, stateFile)
	content, err := vfs.ReadFile(fsys, path, stateFileBytesMax)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return storedState{}, false, nil
	case errors.Is(err, vfs.ErrTooLarge):
		return storedState{}, true, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return storedState{}, false, err
	}
	if bytes.HasPrefix(bytes.TrimSpace(content), []byte("{")) {
		return storedState{}, true, fmt.Errorf("%w: %s was written by Apache Kafka, whose metadata log Moldau cannot continue; "+
			"start with an empty data directory. A single-node cluster can take over the partitions with \"moldau topic adopt\"; for a multi-node cluster, copy the records with MirrorMaker 2", ErrForeign, path)
	}
	s, err = decodeState(content)
	if err != nil {
		return storedState{}, true, fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
	}
	return s, true, nil
}

// encode returns one name and number per line. The last line is the CRC-32C of the others.
func (s storedState) encode() []byte {
	version := stateVersion
	if s.cut > 0 {
		version = stateVersionCut
	}
	b := fmt.Appendf(nil, "version %d\nterm %d\nvote %d\ncommit %d\n", version, s.Term, s.Vote, s.Commit)
	if s.cut > 0 {
		b = fmt.Appendf(b, "cut %d\n", s.cut)
	}
	return fmt.Appendf(b, "crc %08x\n", checksum.Of(b))
}

func decodeState(content []byte) (storedState, error) {
	text := string(content)
	version, rest, _ := strings.Cut(text, "\n")
	var s storedState
	type field struct {
		name  string
		value *uint64
	}
	fields := []field{{name: "term", value: &s.Term}, {name: "vote", value: &s.Vote}, {name: "commit", value: &s.Commit}}
	switch version {
	case "version " + strconv.Itoa(stateVersion):
	case "version " + strconv.Itoa(stateVersionCut):
		fields = append(fields, field{name: "cut", value: &s.cut})
	default:
		return s, fmt.Errorf("its first line is %q but this release supports only versions %d and %d", version, stateVersion, stateVersionCut)
	}
	for _, f := range fields {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		digits, ok := strings.CutPrefix(line, f.name+" ")
		n, err := strconv.ParseUint(digits, 10, 64)
		if !ok || err != nil {
			return storedState{}, fmt.Errorf("%q is not the line of its %s", line, f.name)
		}
		*f.value = n
	}
	// Comparing with the re-encoded state verifies the CRC and every other byte.
	if text != string(s.encode()) {
		return storedState{}, errors.New("its checksum does not match its contents")
	}
	return s, nil
}
