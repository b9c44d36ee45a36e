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

// DefaultReservedBytes is what a broker keeps in reserve in each data directory.
const DefaultReservedBytes = 16 << 20

// ResumeReserveFactor times the reserve must be free before produce is accepted again. One of them
// becomes the reserve.
const ResumeReserveFactor = 3

// noRoomWaitMax is the longest that a directory stays full though bytes are free.
const fullBackoffMax = 10 * time.Second // other partitions are refused with the one that finds no room

// reserveChunkBytes of the reserve are written at a time.
const reserveChunkBytes = 1 << 20

// room keeps a directory usable when its disk is full. A file of ReservedBytes holds some
// space. Where that much is not free any more, or a write found none, the directory is full:
// produce is refused, and the file goes, so that there is room for metadata, checkpoints and
// deletions. It ends when ResumeReserveFactor times as much is free.
//
// Appends read logEnv.full. The rest is owned by NewStore, then by housekeeping, and by Close after that has ended.
type diskSpace struct {
	writeErr      atomic.Pointer[error] // why a write found none; nil where none did
	full          bool
	reserveHeld   bool        // the file is there, whole
	fullPublished atomic.Bool // full, for others to see

	// Inodes and quotas do not show in what is free. Where a write found no room though there seems to be enough the directory stays full until then, and for twice
	// as long when that is soon repeated.
	fullUntil time.Time
	backoff   time.Duration
}

// noRoom is told by a write that found no room, and why. It does not block.
func (d *dataDir) reportNoSpace(cause error) {
	d.env.full.Store(true)
	d.space.writeErr.Store(&cause)
	d.store.housekeeping.wakeUp()
}

// check brings full and the reserve in line with what is free.
func (r *diskSpace) check(d *dataDir, now time.Time) {
	reserved := uint64(max(0, d.store.cfg.ReservedBytes))
	free, _, err := d.env.fs.Usage(d.path)
	unknown := errors.Is(err, errors.ErrUnsupported) // only a failed write shows that such a disk is full
	if err != nil && !unknown {
		return // what is wrong with the disk shows where it is written
	}
	cause, enough := r.writeErr.Swap(nil), unknown || free >= ResumeReserveFactor*reserved
	short := cause != nil || !unknown && free < reserved
	switch {
	case short && !r.full:
		r.full = true
		d.env.full.Store(true)
		if enough {
			r.extendBackoff(now)
			d.store.cfg.Logger.Error("a write ran out of space though the disk does not report being full: produce requests are rejected for a while. Check inodes and quotas",
				"dir", d.path, "freeBytes", free, "cause", *cause)
		} else {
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

// delay has a directory stay full though bytes are free: not at all at first, for they may have become free right after the write.
func (r *diskSpace) extendBackoff(now time.Time) {
	if now.Sub(r.fullUntil) > fullBackoffMax {
		r.backoff = 0
	} else {
		r.backoff = min(max(2*r.backoff, spaceCheckInterval), fullBackoffMax)
	}
	r.fullUntil = now.Add(r.backoff)
}

// begin gives the reserve of a full disk back before there is any housekeeping, which finds the directory full then: the metadata log has to
// write when it is opened.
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

// hold makes the reserve where it is not there. It is not synced: the blocks are taken when they are written.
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
		size = 0 // as Moldau 0.1.0 wrote it
	}
	if err == nil && size < reserved {
		err = fillRandom(f, d.id, size, reserved)
	}
	if err = errors.Join(err, f.Close()); err != nil {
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
	random, chunk := rand.NewChaCha8(seed), make([]byte, min(reserveChunkBytes, to-from))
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

// release gives the reserved space back.
func (r *diskSpace) releaseReserve(d *dataDir) {
	err := d.env.fs.Remove(filepath.Join(d.path, reserveFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		_ = d.handleWriteError(err)
	}
	r.reserveHeld = false
}
