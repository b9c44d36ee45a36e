package log

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// DefaultReservedBytes is the disk space that a broker reserves in each data directory.
const DefaultReservedBytes = 16 << 20

// ResumeReserveFactor is how many times the size of the reserve must be free before a full
// directory accepts produce requests again. This includes the space for the new reserve.
const ResumeReserveFactor = 3

// fullBackoffMax limits how long a directory stays full while the disk reports free space. It is
// short because all partitions in the directory are rejected, not only the one whose write failed.
const fullBackoffMax = 10 * time.Second

// reserveChunkBytes is the size of each write to the reserve file.
const reserveChunkBytes = 1 << 20

// diskSpace keeps a data directory usable when its disk is full. A reserve file occupies
// ReservedBytes of the disk. The directory becomes full if less than that is free, or if a write
// runs out of space. Produce requests are then rejected, and the reserve file is removed to leave
// space for metadata, checkpoints and deletions. The directory stops being full once
// ResumeReserveFactor times ReservedBytes is free.
//
// Appends read only logEnv.full. The non-atomic fields here are owned by NewStore, then by the
// housekeeping goroutine, and by Close after that has exited.
type diskSpace struct {
	writeErr      atomic.Pointer[error] // of a write that ran out of space since the last check
	full          bool
	reserveHeld   bool         // the reserve file is complete
	fullPublished atomic.Bool  // a copy of full for other goroutines
	spareInodes   atomic.Int64 // see countSpareInodes

	// Free space does not reflect quotas. If a write fails although enough space seems to
	// be free, the directory stays full until fullUntil. The backoff doubles if that soon recurs.
	fullUntil time.Time
	backoff   time.Duration

	shortWarned time.Time // when relieve last warned
	reliefRetry time.Time // see reliefRetryDelay
}

// reportNoSpace marks the directory as full after a write ran out of space. It does not block.
func (d *dataDir) reportNoSpace(cause error) {
	d.env.full.Store(true)
	d.space.writeErr.Store(&cause)
	d.store.housekeeping.wakeUp()
}

// check compares the free space with the reserve, updates the full state, and releases or allocates
// the reserve accordingly.
func (r *diskSpace) check(d *dataDir, now time.Time) {
	reserved := uint64(max(0, d.store.cfg.ReservedBytes))
	free, _, err := d.env.fs.Usage(d.path)
	unknown := errors.Is(err, errors.ErrUnsupported) // then only a failed write shows a full disk
	if err != nil && !unknown {
		return // a failing disk is detected by the next write
	}
	cause := r.writeErr.Swap(nil)
	inodes := d.countSpareInodes()
	enough := (unknown || free >= ResumeReserveFactor*reserved) && inodes >= inodesToResume
	short := cause != nil || inodes < 0 || !unknown && free < reserved
	switch {
	case short && !r.full:
		r.full = true
		d.env.full.Store(true)
		switch {
		case inodes < inodesToResume:
			d.store.cfg.Logger.Error("disk is nearly out of inodes: produce requests are rejected until files are removed. Delete topics, or make the disk larger",
				"dir", d.path, "freeBytes", free, "missingInodes", inodesToResume-inodes)
		case enough:
			r.extendBackoff(now)
			d.store.cfg.Logger.Error("a write ran out of space though the disk does not report being full: produce requests are rejected for a while. Check inodes and quotas",
				"dir", d.path, "freeBytes", free, "cause", *cause)
		default:
			d.store.cfg.Logger.Error("disk is full: produce requests are rejected until space is freed. Delete topics, shorten their retention, or make the disk larger",
				"dir", d.path, "freeBytes", free, "wantedBytes", ResumeReserveFactor*reserved)
		}
		r.releaseReserve(d)
		r.fullPublished.Store(true)
		d.store.notifyDiskFullChange()
	case short:
	case r.full && enough && !now.Before(r.fullUntil):
		r.full = false
		d.env.full.Store(false)
		d.store.cfg.Logger.Info("disk has free space again: accepting produce requests", "dir", d.path, "freeBytes", free)
		r.fullPublished.Store(false)
		r.allocateReserve(d)
		d.store.notifyDiskFullChange()
	case !r.full && !r.reserveHeld:
		r.allocateReserve(d)
	}
}

// extendBackoff keeps the directory full for a while although the disk reports free space. The
// first backoff is zero, because space may have been freed just after the write failed.
func (r *diskSpace) extendBackoff(now time.Time) {
	if now.Sub(r.fullUntil) > fullBackoffMax {
		r.backoff = 0
	} else {
		r.backoff = min(max(2*r.backoff, spaceCheckInterval), fullBackoffMax)
	}
	r.fullUntil = now.Add(r.backoff)
}

// releaseIfLow releases the reserve at startup if the disk is full, because opening the metadata
// log has to write before housekeeping runs. The first check then marks the directory as full.
func (r *diskSpace) releaseIfLow(d *dataDir) {
	if free, _, err := d.env.fs.Usage(d.path); err == nil && free < uint64(max(0, d.store.cfg.ReservedBytes)) {
		var cause error = syscall.ENOSPC
		r.writeErr.Store(&cause)
		r.releaseReserve(d)
	}
}

func (s *Store) notifyDiskFullChange() {
	if s.cfg.OnDiskFullChange != nil {
		s.cfg.OnDiskFullChange()
	}
}

// allocateReserve creates or completes the reserve file. It does not sync, because a write already
// claims the disk space.
func (r *diskSpace) allocateReserve(d *dataDir) {
	reserved := d.store.cfg.ReservedBytes
	if reserved <= 0 {
		return
	}
	f, err := d.env.fs.OpenReadWrite(filepath.Join(d.path, reserveFile))
	if err != nil {
		_ = d.handleWriteError(err)
		return
	}
	size, err := f.Size()
	if err == nil && size > 0 && beginsWithZeros(f) {
		size = 0 // Moldau 0.1.0 wrote zeros; overwrite them
	}
	if err == nil && size < reserved {
		err = fillRandom(f, d.id, size, reserved)
	}
	err = errors.Join(err, f.Close())
	if err != nil {
		_ = d.handleWriteError(err)
		return
	}
	r.reserveHeld = true
}

// fillRandom writes random bytes to [from, to) of f. A hole would reserve no disk space, and
// neither would zeros or a repeated chunk on a file system that compresses or deduplicates.
func fillRandom(f vfs.File, dir ids.DirectoryID, from, to int64) error {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[copy(seed[:], dir[:]):], uint64(from))
	random := rand.NewChaCha8(seed)
	chunk := make([]byte, min(reserveChunkBytes, to-from))
	for ; from < to; from += int64(len(chunk)) {
		chunk = chunk[:min(int64(len(chunk)), to-from)]
		_, _ = random.Read(chunk) // never fails
		if _, err := f.WriteAt(chunk, from); err != nil {
			return err
		}
	}
	return nil
}

func beginsWithZeros(f vfs.File) bool {
	var head [8]byte
	_, err := f.ReadAt(head[:], 0)
	return err == nil && head == [8]byte{}
}

// releaseReserve removes the reserve file.
func (r *diskSpace) releaseReserve(d *dataDir) {
	err := d.env.fs.Remove(filepath.Join(d.path, reserveFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		_ = d.handleWriteError(err)
	}
	r.reserveHeld = false
}
