package log

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/fileio"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// The offset checkpoints of a data directory. The names are Kafka's.
const (
	recoveryPointCheckpoint = "recovery-point-offset-checkpoint" // everything below is synced
	highWatermarkCheckpoint = "replication-offset-checkpoint"
	logStartCheckpoint      = "log-start-offset-checkpoint" // advanced by DeleteRecords and retention
	cleanedCheckpoint       = "cleaner-offset-checkpoint"   // everything below has been compacted
)

const (
	tmpSuffix = vfs.TmpSuffix // such files are ignored after a crash
	// A topic name has at most 249 bytes, so this is enough for 200,000 partitions.
	checkpointBytesMax = 64 << 20
)

// writeOffsetCheckpoint writes one offset for each partition of a data directory.
func writeOffsetCheckpoint(fsys vfs.FS, dir, name string, m map[ids.TopicPartition]ids.Offset) error {
	return vfs.ReplaceFile(fsys, dir, name, encodeOffsetCheckpoint(m))
}

// readOffsetCheckpoint reads a checkpoint written by writeOffsetCheckpoint or by Kafka. A missing
// or empty file has no entries; Kafka creates its checkpoints empty.
func readOffsetCheckpoint(fsys vfs.FS, dir, name string) (map[ids.TopicPartition]ids.Offset, error) {
	content, err := fileio.ReadSmallFile(fsys, dir, name, checkpointBytesMax)
	if err != nil || len(content) == 0 {
		return nil, err
	}
	m, err := decodeOffsetCheckpoint(content)
	if err != nil {
		return nil, fileio.Damaged(dir, name, checkpointAdvice(name), err)
	}
	return m, nil
}

// checkpointAdvice returns what an operator can do about a damaged checkpoint, and the consequence.
func checkpointAdvice(name string) string {
	const remove = "restore it from a backup (docs/operate/backup.md#damaged-files), or remove it and start again: "
	switch name {
	case recoveryPointCheckpoint:
		return remove + "every log of this directory is then recovered from its start"
	case logStartCheckpoint:
		return remove + "before moldau.version 7, records deleted by DeleteRecords that are still in a segment can be read again"
	case cleanedCheckpoint:
		return remove + "compacted logs are then read once more from their beginning"
	default:
		return remove + "it is then rebuilt"
	}
}

// encodeOffsetCheckpoint sorts by partition, so that equal maps give equal bytes.
func encodeOffsetCheckpoint(m map[ids.TopicPartition]ids.Offset) []byte {
	tps := make([]ids.TopicPartition, 0, len(m))
	for tp := range m {
		tps = append(tps, tp)
	}
	slices.SortFunc(tps, func(a, b ids.TopicPartition) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition) - int(b.Partition)
	})
	b := fileio.AppendCheckpointHeader(nil, len(m))
	for _, tp := range tps {
		b = append(b, tp.Topic...)
		b = append(b, ' ')
		b = strconv.AppendInt(b, int64(tp.Partition), 10)
		b = append(b, ' ')
		b = strconv.AppendInt(b, int64(m[tp]), 10)
		b = append(b, '\n')
	}
	return b
}

func decodeOffsetCheckpoint(content []byte) (map[ids.TopicPartition]ids.Offset, error) {
	rest, count, err := fileio.CutCheckpointHeader(content)
	if err != nil {
		return nil, err
	}
	m := make(map[ids.TopicPartition]ids.Offset, min(count, len(rest)/fileio.CheckpointEntryBytesMin+1))
	for n := 3; len(rest) > 0; n++ {
		var line []byte
		line, rest = fileio.CutLine(rest)
		f := bytes.Fields(line)
		if len(f) != 3 {
			return nil, fmt.Errorf("line %d is not a topic, a partition and an offset", n)
		}
		partition, err1 := strconv.ParseInt(string(f[1]), 10, 32)
		offset, err2 := strconv.ParseInt(string(f[2]), 10, 64)
		if err1 != nil || err2 != nil || partition < 0 || offset < 0 {
			return nil, fmt.Errorf("line %d has a partition or an offset that is not a non-negative number", n)
		}
		tp := ids.TopicPartition{Topic: string(f[0]), Partition: int32(partition)}
		if _, twice := m[tp]; twice {
			return nil, fmt.Errorf("line %d names %s a second time", n, tp)
		}
		m[tp] = ids.Offset(offset)
	}
	if len(m) != count {
		return nil, fmt.Errorf("it says %d entries and has %d", count, len(m))
	}
	return m, nil
}
