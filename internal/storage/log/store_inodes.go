package log

import (
	"fmt"
	"math"
	"syscall"
)

// A directory is full before its file system is out of inodes. Without one, the node could neither
// delete a topic nor start again.
const (
	// inodesKept are for the metadata log, checkpoints, and the rolls between two checks.
	inodesKept = 128
	// inodesPerLog are for the files that a log creates late, such as indexes and snapshots.
	inodesPerLog = 6
	// inodesPerNewLog adds the directory and the files of the first append.
	inodesPerNewLog = inodesPerLog + 4
	// inodesToResume must be spare before a full directory accepts produce requests again.
	inodesToResume = 64
)

var errFewInodes = fmt.Errorf("the file system is nearly out of inodes: %w", syscall.ENOSPC)

// countSpareInodes updates and returns the number of free inodes that are not kept for anything.
func (d *dataDir) countSpareInodes() int64 {
	spare := int64(math.MaxInt64)
	if free, limited := d.env.fs.FreeInodes(d.path); limited {
		spare = free - inodesKept
		for _, l := range d.store.all(d) {
			if l.active() != nil {
				spare -= inodesPerLog
			}
		}
	}
	d.space.spareInodes.Store(spare)
	return spare
}

// claimInodes takes those of a new log from the spare ones. A large topic can use up all of them between
// two checks.
func (d *dataDir) claimInodes() error {
	if d.space.spareInodes.Add(-inodesPerNewLog) < 0 {
		return errFewInodes
	}
	return nil
}
