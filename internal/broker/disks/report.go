package disks

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/balance"
)

// offeredMax is how many replicas of a disk the controller gets to choose from.
const offeredMax = 256

// reports describes the directories, with the given moves. refusals is the controller's balance.StuckField.
func (v *view) reports(moves []*held, refusals map[string]string) []balance.DirReport {
	reports := make([]balance.DirReport, len(v.dirs))
	for i, d := range v.dirs {
		reports[i] = balance.DirReport{
			Dir:      d.Path,
			Replicas: len(d.Logs),
			Full:     d.Full,
			Drain:    d.drained,
			Cordoned: v.cfg.Cordoned(d.Path),
			Forecast: d.disk.forecast,
			Moves:    movesFrom(d, moves),
			Settling: d.Removing.Count + len(d.Copies),
			Stuck:    v.whyStuck(d, refusals[d.disk.name()]),
			NoRoom:   v.lacksRoom(d),
			Halted:   v.standIn != nil,
			Other:    balance.Remains{MetadataLog: d.MetadataLog, Deleted: d.Retained.Count, SetAside: d.Aside, Unopened: d.Unopened},
		}
		for _, l := range d.Logs {
			reports[i].ReplicaBytes += l.SizeBytes()
		}
		for _, other := range d.disk.dirs {
			if other != d {
				reports[i].SharesDisk = append(reports[i].SharesDisk, other.Path)
			}
		}
	}
	return reports
}

func movesFrom(d *dir, all []*held) (moves []balance.DirMove) {
	for _, r := range all {
		if r.dir == d {
			name := r.name()
			left := max(r.Bytes-r.to.Copies[name], 0)
			moves = append(moves, balance.DirMove{Topic: name.Topic, Partition: name.Partition, To: r.to.Path, Bytes: r.Bytes, BytesLeft: left, Reason: r.reason})
		}
	}
	slices.SortFunc(moves, func(a, b balance.DirMove) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return moves
}

// lacksRoom reports whether a drain cannot finish. One within a disk gets room back from each of its moves.
func (v *view) lacksRoom(d *dir) bool {
	busy := d.Removing.Count > 0 || slices.ContainsFunc(v.moving, func(r *held) bool { return r.dir == d })
	return len(d.stranded) > 0 && (d.disk.Closed || !busy)
}

func (v *view) whyStuck(d *dir, refusal string) string {
	leaves := func(r *held) bool { return r.dir == d }
	planned := func(r *held) bool { return r.dir == d && r.reason != balance.Requested }
	switch {
	case v.standIn != nil && (d.drained || d.disk.needsHelp()):
		return fmt.Sprintf("the broker moves nothing while %s waits for a disk that is not mounted, replaced or out of date; see moldau cluster health", v.standIn.name())
	case v.lacksRoom(d):
		return v.whyStranded(d)
	case d.failure != nil:
		return d.failure.Error()
	case v.cfg.Throttles.Dirs == 0 && slices.ContainsFunc(v.moving, leaves):
		return "moves are paused, because replica.alter.log.dirs.io.max.bytes.per.second is 0"
	case v.cfg.Throttles.PlannedDirs() == 0 && slices.ContainsFunc(v.moving, planned):
		return "moves are paused, because balancer.throttle.bytes.per.second is 0"
	case d.drained || len(d.Logs) == 0 || !d.disk.needsHelp():
		return ""
	case !v.cfg.Disks.Balance:
		return "balancer.enable is false"
	case v.cfg.Lone():
		return d.disk.stuck
	case len(v.disks) > 1 && refusal != "" && d.disk.stuck != "" && refusal != d.disk.stuck:
		return d.disk.stuck + ", and " + refusal
	}
	return refusal
}

func (v *view) whyStranded(d *dir) string {
	open := slices.DeleteFunc(slices.Clone(v.disks), func(d *disk) bool { return d.Closed })
	if len(open) == 0 {
		return "the broker's other directories are all full, offline, cordoned or drained"
	}
	var bytes int64
	for _, r := range d.stranded {
		bytes += r.Bytes
	}
	best, largest := slices.MaxFunc(open, byRoom), d.stranded[0]
	return fmt.Sprintf("the broker's other directories have no room for %s with %s: %s has %s, and %s can take %s more, since it keeps %s free",
		prose.Count(len(d.stranded), "replica"), prose.Bytes(bytes), largest.name(), prose.Bytes(largest.Bytes),
		best.emptiestDir().Path, prose.Bytes(max(best.Room(), 0)), prose.Bytes(best.KeepFree))
}

func byRoom(a, b *disk) int { return cmp.Compare(a.Room(), b.Room()) }

// pressure returns the value of balance.PressureField, or "".
func (v *view) pressure() (reason balance.Reason) {
	for _, d := range v.disks {
		if d.stuck == "" || len(d.replicas) == 0 || !d.needsHelp() {
			continue
		}
		if d.Filling() {
			return balance.Filling
		}
		reason = balance.OverLimit
	}
	return reason
}

// offers describes the disks to the controller.
func (v *view) offers() (offers []balance.DiskOffer) {
	var receiver *disk
	if all := v.receivers(); len(all) > 0 && v.standIn == nil {
		receiver = slices.MinFunc(all, byRoom)
	}
	for _, d := range v.disks {
		if !d.measured() {
			continue
		}
		offer := balance.DiskOffer{Dir: d.name(), Disk: d.Disk}
		offer.Closed = d != receiver
		if d.stuck != "" && d.needsHelp() {
			offer.Replicas = d.heaviest()
		}
		offers = append(offers, offer)
	}
	return offers
}

func (d *disk) heaviest() (offered []balance.OfferedReplica) {
	staying := slices.DeleteFunc(slices.Clone(d.replicas), func(r *held) bool { return r.to != nil })
	weight := func(r *held) float64 { return float64(r.Kept()) + r.Growth*d.Horizon.Seconds() }
	slices.SortFunc(staying, func(a, b *held) int { return cmp.Compare(weight(b), weight(a)) })
	for _, r := range staying[:min(len(staying), offeredMax)] {
		offered = append(offered, balance.OfferedReplica{Topic: r.log.TopicID(), Partition: r.name().Partition, Load: r.Load})
	}
	return offered
}
