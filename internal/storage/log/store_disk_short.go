package log

import (
	"cmp"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// A disk is short if less than one shortShare of it is free, or shortBytesMax if that is less.
	// The threshold is at least shortReserves reserves, so that a full disk is always short, and
	// stays so until it takes writes again.
	shortShare    = 10
	shortBytesMax = 5 << 30
	shortReserves = ResumeReserveFactor + 1

	// shortRollBytesMin is the size from which an active segment rolls on a disk that is short but not
	// full. A disk may stay short for long, and must not fill the bucket with tiny objects.
	shortRollBytesMin = 1 << 20

	// shortWarningInterval limits how often a directory warns that it overrides local retention.
	shortWarningInterval = 10 * time.Minute

	// reliefRetryDelay is how long a directory frees nothing after a write for that has found the
	// disk full. Such a write asks for relief, so an immediate retry would never end.
	reliefRetryDelay = 2 * time.Second
)

// shortAt returns the free bytes below which a disk of the given size is short.
func (s *Store) shortAt(total uint64) uint64 {
	return max(min(total/shortShare, shortBytesMax), shortReserves*uint64(max(0, s.cfg.ReservedBytes)))
}

// shortfall returns how many bytes must be freed for the directory's disk not to be short.
func (d *dataDir) shortfall() int64 {
	free, total, err := d.env.fs.Usage(d.path)
	if err != nil {
		return 0
	}
	wanted := d.store.shortAt(total)
	return int64(wanted - min(free, wanted))
}

// relieve updates whether the directory's disk is short, and if so frees what tiered logs can give
// up. It reports whether any log was tiered.
func (d *dataDir) relieve(now time.Time) bool {
	short := d.shortfall() > 0 || d.space.full
	notify := !d.env.short.Swap(short) && short
	if !short {
		return false
	}
	logs := slices.DeleteFunc(d.store.all(d), func(l *Log) bool {
		return !l.config.Load().Tiered || !l.Remote().Attached || l.Err() != nil
	})
	if len(logs) > 0 && !now.Before(d.space.reliefRetry) {
		notify = d.freeUploaded(logs, now) || notify
	}
	if notify && d.store.cfg.OnDiskShort != nil {
		d.store.cfg.OnDiskShort()
	}
	return len(logs) > 0
}

// freeUploaded frees what the tiered logs can give up, and reports whether it has rolled any.
func (d *dataDir) freeUploaded(logs []*Log, now time.Time) (rolled bool) {
	for _, l := range logs {
		d.store.reportTrimError(l, l.removeDropped(now), now)
	}
	if d.env.mayDelete() {
		d.deleteOldestUploaded(logs, now)
		rolled = d.rollActive(logs, now)
	}
	if d.space.writeErr.Load() != nil {
		d.space.reliefRetry = now.Add(reliefRetryDelay)
	}
	return rolled
}

// uploadedSegment is a segment that a short disk may delete.
type uploadedSegment struct {
	log    int // index of its log
	end    ids.Offset
	bytes  int64
	lastMs int64 // never below that of an older segment of its log
}

// deleteOldestUploaded deletes uploaded segments of the logs, oldest first, until the disk is no
// longer short.
func (d *dataDir) deleteOldestUploaded(logs []*Log, now time.Time) {
	needed := d.shortfall()
	if needed == 0 {
		return
	}
	lists := make([]segmentList, len(logs))
	var all []uploadedSegment
	for i, l := range logs {
		lists[i] = *l.segments.Load()
		found, err := l.listUploaded(i, lists[i], now.UnixMilli())
		d.store.reportTrimError(l, err, now)
		all = append(all, found...)
	}
	if len(all) > 0 && now.Sub(d.space.shortWarned) >= shortWarningInterval {
		d.space.shortWarned = now
		d.store.cfg.Logger.Warn("disk is nearly full: deleting uploaded segments before local retention has passed. "+
			"Their records are read from the bucket; to keep them local, make the disk larger",
			"dir", d.path, "missingBytes", needed)
	}
	slices.SortStableFunc(all, func(a, b uploadedSegment) int { return cmp.Compare(a.lastMs, b.lastMs) })
	counts := countDeletable(logs, all, needed)
	inParallel(retentionsMax, len(logs), func(i int) {
		if counts[i] == 0 {
			return
		}
		l := logs[i]
		_, err := l.deleteUploaded(lists[i][:counts[i]+1], "the disk is nearly full", l.config.Load(), now.UnixMilli())
		if err == nil {
			err = l.removeDropped(now)
		}
		d.store.reportTrimError(l, err, now)
	})
}

// countDeletable returns how many segments each log deletes now, of the first that free the needed
// bytes. A segment waits for the check of its objects, unless the bucket is unreachable. If they are
// lost, later segments of other logs take its place.
func countDeletable(logs []*Log, all []uploadedSegment, needed int64) []int {
	counts := make([]int, len(logs))
	waits := make([]bool, len(logs))
	for ; needed > 0 && len(all) > 0; all = all[1:] {
		s := all[0]
		presence := logs[s.log].presence(s.end)
		waits[s.log] = waits[s.log] || presence == Unchecked || presence == Lost
		if !waits[s.log] {
			counts[s.log]++
		}
		if presence != Lost {
			needed -= s.bytes
		}
	}
	return counts
}

// listUploaded returns those of the log's segments that a short disk may delete, oldest first.
func (l *Log) listUploaded(index int, segs segmentList, nowMs int64) ([]uploadedSegment, error) {
	end, err := l.uploadedEnd()
	if err != nil {
		return nil, err
	}
	var found []uploadedSegment
	var lastMs int64
	for i, s := range segs[:max(segs.floor(end), 0)] {
		ms, err := l.lastWriteMs(s, nowMs)
		if err != nil {
			return nil, err
		}
		lastMs = max(lastMs, ms)
		found = append(found, uploadedSegment{log: index, end: segs[i+1].Base(), bytes: s.Size(), lastMs: lastMs})
	}
	return found, nil
}

// uploadedEnd returns the offset below which the log may drop its segments to free disk space. A
// log that ends below the remote log has nothing that the remote log lacks, and on a full disk it
// could not catch up first.
func (l *Log) uploadedEnd() (ids.Offset, error) {
	r := l.Remote()
	if !r.hasData() || l.isHeld(r) {
		return 0, nil
	}
	end := min(r.End, l.HighWatermark())
	if l.EndOffset() < r.End {
		return end, nil
	}
	if continues, err := l.continues(r); err != nil || !continues {
		return 0, err
	}
	return end, nil
}

// rollActive rolls the active segments of the logs if the disk is still short, so that they can be
// uploaded and deleted. Unless the disk is full, it leaves logs whose uploads are behind. It reports
// whether it rolled any.
func (d *dataDir) rollActive(logs []*Log, now time.Time) (rolled bool) {
	full := d.space.full
	if !full && d.shortfall() == 0 {
		return false
	}
	for _, l := range logs {
		a := l.active()
		if a == nil || a.Size() == 0 || !full && (a.Size() < shortRollBytesMin || a.Base() > l.Remote().End) {
			continue
		}
		err := l.rollForUpload(a, now.UnixMilli())
		d.store.reportTrimError(l, err, now)
		rolled = rolled || err == nil
	}
	return rolled
}
