package fileio

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
)

const (
	checkpointVersion = 0

	// CheckpointEntryBytesMin is the size of the shortest line of a checkpoint file: two one-digit
	// numbers, a space and a newline. Decoders use it to bound what they allocate.
	CheckpointEntryBytesMin = 4
)

// AppendCheckpointHeader appends the two lines that start each of Kafka's checkpoint files: the
// format version and the number of entries.
func AppendCheckpointHeader(b []byte, count int) []byte {
	b = strconv.AppendInt(b, checkpointVersion, 10)
	b = append(b, '\n')
	b = strconv.AppendInt(b, int64(count), 10)
	return append(b, '\n')
}

// CutCheckpointHeader parses those two lines. The caller must check that rest has count entries.
func CutCheckpointHeader(content []byte) (rest []byte, count int, err error) {
	line, rest := CutLine(content)
	version, err := strconv.Atoi(string(bytes.TrimSpace(line)))
	if err != nil {
		return nil, 0, errors.New("its first line is not a version number")
	}
	if version != checkpointVersion {
		return nil, 0, fmt.Errorf("its version is %d and this release supports only version %d", version, checkpointVersion)
	}
	line, rest = CutLine(rest)
	count, err = strconv.Atoi(string(bytes.TrimSpace(line)))
	if err != nil || count < 0 {
		return nil, 0, errors.New("its second line is not a number of entries")
	}
	return rest, count, nil
}

// CutLine splits b around its first newline.
func CutLine(b []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(b, []byte{'\n'})
	return line, rest
}
