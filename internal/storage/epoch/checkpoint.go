package epoch

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Write atomically and durably replaces the checkpoint in a partition's directory.
func (c *Cache) Write(fsys vfs.FS, dir string) error {
	return vfs.ReplaceFile(fsys, dir, CheckpointFile, c.Encode())
}

// Read reads the checkpoint in a partition's directory. If the file is missing, the cache is empty
// and found is false. The same holds for an empty file, which Kafka leaves for a replica that never
// had an epoch.
func Read(fsys vfs.FS, dir string) (c Cache, found bool, err error) {
	content, err := fileio.ReadPartitionFile(fsys, dir, CheckpointFile, checkpointBytesMax)
	if err != nil || len(content) == 0 {
		return Cache{}, false, err
	}
	c, err = decode(content)
	if err != nil {
		return Cache{}, true, fileio.Damaged(dir, CheckpointFile, checkpointAdvice, err)
	}
	return c, true, nil
}

// Encode returns the content of the checkpoint file.
func (c *Cache) Encode() []byte {
	b := fileio.AppendCheckpointHeader(nil, len(c.entries))
	for _, e := range c.entries {
		b = strconv.AppendInt(b, int64(e.Epoch), 10)
		b = append(b, ' ')
		b = strconv.AppendInt(b, int64(e.Start), 10)
		b = append(b, '\n')
	}
	return b
}

func decode(content []byte) (Cache, error) {
	rest, count, err := fileio.CutCheckpointHeader(content)
	if err != nil {
		return Cache{}, err
	}
	c := Cache{entries: make([]Entry, 0, min(count, len(rest)/fileio.CheckpointEntryBytesMin+1))}
	for n := 3; len(rest) > 0; n++ {
		var line []byte
		line, rest = fileio.CutLine(rest)
		f := bytes.Fields(line)
		if len(f) != 2 {
			return Cache{}, fmt.Errorf("line %d is not an epoch and an offset", n)
		}
		epoch, err1 := strconv.ParseInt(string(f[0]), 10, 32)
		start, err2 := strconv.ParseInt(string(f[1]), 10, 64)
		if err1 != nil || err2 != nil || epoch < 0 || start < 0 {
			return Cache{}, fmt.Errorf("line %d has an epoch or an offset that is not a non-negative number", n)
		}
		e := Entry{Epoch: ids.LeaderEpoch(epoch), Start: ids.Offset(start)}
		if k := len(c.entries); k > 0 && (c.entries[k-1].Epoch >= e.Epoch || c.entries[k-1].Start >= e.Start) {
			return Cache{}, fmt.Errorf("line %d is not greater than the previous line", n)
		}
		c.entries = append(c.entries, e)
	}
	if len(c.entries) != count {
		return Cache{}, fmt.Errorf("it says %d entries and has %d", count, len(c.entries))
	}
	return c, nil
}
