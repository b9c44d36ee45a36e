package disks

import (
	"cmp"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

const (
	// sameFreeBytes is by how much two readings of one file system's free space may differ.
	sameFreeBytes = 64 << 20
	// unknownBytes stands for the size of a file system that reports none. It has room for any drain.
	unknownBytes = 1 << 60
	// retryDelay is how long a replica stays where it is after its move has failed.
	retryDelay = 30 * time.Second
)

// A view is the broker's online directories at one moment, and the plan for them.
type view struct {
	at       time.Time
	cfg      *config.Broker
	dirs     []*dir
	disks    []*disk
	replicas []*held
	moving   []*held // those whose move has begun
	planned  []*held // those whose move has not, in the order of the plan
	// standIn is a replica for which Deps.StandsIn holds. A disk is then not mounted, or is not what it
	// was, and putting the right one back would hide whatever had moved there. So nothing moves.
	standIn *held
}

// A disk is a file system. Once the view is planned, Disk has all moves counted in.
type disk struct {
	balance.Disk
	dirs         []*dir
	replicas     []*held
	otherBytes   int64 // in use, but not by logs
	droppedBytes int64 // see log.Log.DroppedBytes
	forecast     *balance.Forecast
	stuck        string // see balance.DiskPlan
}

func (d *disk) name() string { return d.dirs[0].Path }

func (d *disk) measured() bool { return d.Total != unknownBytes }

// borrowed reports whether the broker is a minor user of the disk, as on a developer's machine.
func (d *disk) borrowed() bool { return d.logBytes() < d.Total/100 }

func (d *disk) logBytes() int64 { return d.Total - d.Free - d.otherBytes }

// needsHelp reports whether the disk is pressed, and moving its replicas would be worth it.
func (d *disk) needsHelp() bool { return d.Filling() || d.Pressed() && !d.borrowed() }

type dir struct {
	log.DirSurvey
	disk            *disk
	closed, drained bool
	gained          int     // replicas, by the plan
	stranded        []*held // see balance.DiskPlan
	failure         error   // of a recent move away from it
}

// held is a replica on one of the disks.
type held struct {
	balance.Load
	log     *log.Log
	dir     *dir
	resting bool
	failed  bool // lately, to move
	to      *dir // nil unless it is moving or planned
	reason  balance.Reason
}

func (r *held) name() ids.TopicPartition { return r.log.TopicPartition() }

// newView groups directories into disks. The directory alsoDrain counts as drained.
func newView(now time.Time, cfg *config.Broker, surveys []log.DirSurvey, alsoDrain string) *view {
	v := &view{at: now, cfg: cfg}
	for _, s := range surveys {
		d := &dir{DirSurvey: s, drained: cfg.Drained(s.Path) || s.Path == alsoDrain}
		d.closed = d.drained || d.Full || cfg.Closed(s.Path)
		d.disk = v.diskOf(d)
		d.disk.add(d)
		v.dirs = append(v.dirs, d)
	}
	for _, d := range v.disks {
		v.replicas = append(v.replicas, d.replicas...)
	}
	return v
}

// diskOf finds or adds the disk of a directory. The device alone does not tell, because
// directories with quotas share a device but not their space.
func (v *view) diskOf(d *dir) *disk {
	for _, other := range v.dirs {
		if d.Device == other.Device && d.Total == other.Total && max(d.Free-other.Free, other.Free-d.Free) < sameFreeBytes {
			return other.disk
		}
	}
	space := balance.Disk{Total: d.Total, Free: d.Free, KeepFree: d.ShortAt, Closed: true}
	if d.Total <= 0 {
		space.Total, space.Free = unknownBytes, unknownBytes
	}
	space.UsedMax = min(space.Total/100*v.cfg.Disks.UsedPercentMax, space.Total-space.KeepFree)
	added := &disk{Disk: space, otherBytes: space.Total - space.Free}
	v.disks = append(v.disks, added)
	return added
}

func (d *disk) add(in *dir) {
	d.dirs = append(d.dirs, in)
	d.Closed = d.Closed && in.closed
	d.FullAt = max(d.FullAt, in.FullAt)
	d.Freeing += in.Removing.Bytes + in.Retained.Bytes
	d.otherBytes -= in.Removing.Bytes + in.Retained.Bytes
	for _, bytes := range in.Copies {
		d.otherBytes -= bytes
	}
	for _, l := range in.Logs {
		r := &held{log: l, dir: in}
		r.Bytes = l.SizeBytes()
		r.Uploaded = min(l.UploadedBytes(), r.Bytes)
		d.Freeing += r.Uploaded
		dropped := l.DroppedBytes()
		d.droppedBytes += dropped
		d.otherBytes -= r.Bytes + dropped
		d.replicas = append(d.replicas, r)
	}
}

// countMoves adds the moves that are under way, and those that have failed lately.
func (v *view) countMoves(states map[ids.TopicPartition]replica.MoveState) {
	for _, r := range v.replicas {
		state := states[r.name()]
		for _, to := range v.dirs {
			if copied, ok := to.Copies[r.name()]; ok {
				r.to, r.reason = to, state.Reason
				r.dir.disk.Disk = r.dir.disk.Losing(r.Load)
				to.disk.Disk = to.disk.Gaining(r.Load, copied)
				v.moving = append(v.moving, r)
			}
		}
		if r.to == nil && state.Err != nil && v.at.Sub(state.Failed) < retryDelay {
			r.failed = true
			r.dir.failure = state.Err
		}
	}
}

// plan decides on the next moves.
func (v *view) plan() {
	if v.standIn != nil {
		return
	}
	// A disk of unknown size would seem to be the best place for everything.
	auto := v.cfg.Disks.Balance && !slices.ContainsFunc(v.disks, func(d *disk) bool { return !d.measured() })
	in := balance.DiskInput{CopyRate: v.cfg.Throttles.PlannedDirs(), Relieve: auto, Even: auto && len(v.moving) == 0}
	var movable []*held
	for i, d := range v.disks {
		in.Disks = append(in.Disks, d.Disk)
		for _, r := range d.replicas {
			if r.to == nil && !r.failed {
				movable = append(movable, r)
				in.Replicas = append(in.Replicas, balance.DiskReplica{Name: r.name(), Disk: i, Load: r.Load, Drained: r.dir.drained, Resting: r.resting})
			}
		}
	}
	plan := balance.PlanDisks(in)
	for i, d := range v.disks {
		d.Disk = plan.Disks[i]
		d.stuck = plan.Stuck[i]
	}
	for _, m := range plan.Moves {
		r := movable[m.Replica]
		r.to, r.reason = v.disks[m.To].emptiestDir(), m.Reason
		r.to.gained++
		v.planned = append(v.planned, r)
	}
	for _, i := range plan.Stranded {
		r := movable[i]
		r.dir.stranded = append(r.dir.stranded, r)
	}
}

// emptiestDir returns the open directory with the fewest replicas. The disk must not be Closed.
func (d *disk) emptiestDir() *dir {
	open := slices.DeleteFunc(slices.Clone(d.dirs), func(in *dir) bool { return in.closed })
	count := func(in *dir) int { return len(in.Logs) + len(in.Copies) + in.gained }
	return slices.MinFunc(open, func(a, b *dir) int { return cmp.Compare(count(a), count(b)) })
}

// receivers returns the disks for replicas that arrive from other brokers. Their sizes are not known
// here, so these are the disks with about the most room.
func (v *view) receivers() []*disk {
	open := slices.DeleteFunc(slices.Clone(v.disks), func(d *disk) bool { return d.Closed })
	if calm := slices.DeleteFunc(slices.Clone(open), (*disk).Pressed); len(calm) > 0 {
		open = calm
	}
	var most int64
	for _, d := range open {
		most = max(most, d.Room())
	}
	return slices.DeleteFunc(open, func(d *disk) bool { return max(d.Room(), 0) < most/4*3 })
}
