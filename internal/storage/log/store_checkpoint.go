package log

import (
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/moldau/moldau/internal/kafka/ids"
)

// checkpointFile is a file in a data directory that holds one offset per partition. It is rewritten
// as a whole, and only if an offset has changed. Concurrent writers share a write.
type checkpointFile struct {
	dir  *dataDir
	name string
	// These return the offset to record for an open log and for an unopened directory.
	offsetOfLog      func(*Log) ids.Offset
	offsetOfUnopened func(openOptions) ids.Offset

	shared sharedRun

	// Owned by the current run of shared.
	seed       maphash.Seed
	writtenSum uint64 // the sum of the entries in the file; 0 if there are none
}

func (c *checkpointFile) init(d *dataDir, name string, ofLog func(*Log) ids.Offset, ofUnopened func(openOptions) ids.Offset) {
	c.dir = d
	c.name = name
	c.offsetOfLog = ofLog
	c.offsetOfUnopened = ofUnopened
	c.seed = maphash.MakeSeed()
	c.shared.run = c.writeIfChanged
}

// write makes the current offsets durable.
func (c *checkpointFile) write() error { return c.shared.do() }

// checkpointEntry is one line of a checkpoint.
type checkpointEntry struct {
	tp     ids.TopicPartition
	offset ids.Offset
}

// entries collects the current offsets, omitting zeros. It queries the logs in parallel, because a
// log may block during an append.
func (c *checkpointFile) entries() []checkpointEntry {
	logs, others := c.dir.store.contentsOf(c.dir)
	entries := make([]checkpointEntry, len(logs))
	inParallel(syncsMax, len(logs), func(i int) {
		entries[i] = checkpointEntry{tp: logs[i].tp, offset: c.offsetOfLog(logs[i])}
	})
	for tp, left := range others {
		entries = append(entries, checkpointEntry{tp: tp, offset: c.offsetOfUnopened(left.offsets)})
	}
	return slices.DeleteFunc(entries, func(e checkpointEntry) bool { return e.offset <= 0 })
}

// sum adds up the hashes of the entries, so the result does not depend on their order.
func (c *checkpointFile) sum(entries []checkpointEntry) (sum uint64) {
	for _, e := range entries {
		sum += maphash.Comparable(c.seed, e)
	}
	return sum
}

// read returns the offsets in the file and remembers their sum. It must be called before the first
// write.
func (c *checkpointFile) read() (map[ids.TopicPartition]ids.Offset, error) {
	offsets, err := readOffsetCheckpoint(c.dir.env.fs, c.dir.path, c.name)
	if err != nil {
		return nil, err
	}
	entries := make([]checkpointEntry, 0, len(offsets))
	for tp, o := range offsets {
		entries = append(entries, checkpointEntry{tp: tp, offset: o})
	}
	c.writtenSum = c.sum(entries)
	return offsets, nil
}

func (c *checkpointFile) writeIfChanged() error {
	entries := c.entries()
	if err := c.dir.err(); err != nil {
		return err
	}
	sum := c.sum(entries)
	if sum == c.writtenSum {
		return nil
	}
	offsets := make(map[ids.TopicPartition]ids.Offset, len(entries))
	for _, e := range entries {
		offsets[e.tp] = e.offset
	}
	c.writtenSum = ^sum // after a failed write, the file's content is unknown
	if err := writeOffsetCheckpoint(c.dir.env.fs, c.dir.path, c.name, offsets); err != nil {
		return c.dir.handleWriteError(fmt.Errorf("checkpoint: %w", err))
	}
	c.writtenSum = sum
	return nil
}

// CheckpointHighWatermarks writes replication-offset-checkpoint in every directory in which a high
// watermark has changed.
func (s *Store) CheckpointHighWatermarks() error {
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.highWatermarks.write())
	}
	return errors.Join(errs...)
}
