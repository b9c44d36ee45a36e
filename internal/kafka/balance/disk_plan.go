package balance

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// diskMovesMax bounds the moves of one plan, other than those of drains. The next plan goes on from there.
	diskMovesMax = 64
	// evenGap is the difference between the used shares of two disks up to which they count as even.
	evenGap = 0.1
	// outlast is how many times longer than its source the target of a move must last. Rates are
	// noisy, and a smaller gain could reverse.
	outlast = 1.25
	// imminent is how long before a disk is full even the replicas leave that free nothing, to stay writable.
	imminent = 10 * time.Minute
)

// Reason says why a replica leaves its disk.
type Reason string

// The reasons. PlanDisks gives the first four.
const (
	Drained   Reason = "drain"
	Filling   Reason = "disk filling"
	OverLimit Reason = "disk over limit"
	Uneven    Reason = "uneven disks"
	Requested Reason = "requested" // by AlterReplicaLogDirs
	Resumed   Reason = "resumed"   // after a restart, which forgets the reason
)

// DiskReplica is a replica that is not being moved.
type DiskReplica struct {
	Name ids.TopicPartition
	Disk int // an index into DiskInput.Disks
	Load
	// Others are the other brokers that have the partition.
	Others  []ids.NodeID
	Pinned  bool // it stays on its broker
	Drained bool // it must leave its directory, if only for another one of the same disk
	Resting bool // it has moved lately, and does not move just to even out disks
}

// DiskInput is what a plan for disks is made from. The same input gives the same plan.
type DiskInput struct {
	Disks    []Disk
	Replicas []DiskReplica
	Racks    map[ids.NodeID]string
	// CopyRate is the throttle in bytes per second, if it is positive.
	CopyRate int64
	// Across plans moves between brokers. Otherwise all disks are of one broker.
	Across bool
	// Relieve takes replicas off pressed disks, and Even evens out the others.
	Relieve, Even bool
}

// DiskMove sends a replica to a disk. Both are indexes into the input.
type DiskMove struct {
	Replica, To int
	Reason      Reason
}

// DiskPlan is the result of PlanDisks.
type DiskPlan struct {
	Moves []DiskMove
	// Disks are those of the input, with Moves counted in.
	Disks []Disk
	// Stuck says, by index, why a disk stays pressed.
	Stuck map[int]string
	// Stranded has the indexes of the drained replicas for which there is no room, largest first.
	Stranded []int
}

// PlanDisks plans the moves that drain directories, relieve pressed disks, and even out the rest.
//
// Repeated plans come to an end, because each kind of move improves its own measure and harms none
// before it: the time until the first disk is full, the bytes above the limits, the spread of the
// used shares.
func PlanDisks(in DiskInput) DiskPlan {
	p := diskPlanner{in: in, on: make([][]int, len(in.Disks))}
	p.Disks = slices.Clone(in.Disks)
	p.Stuck = map[int]string{}
	var drained []int
	for i, r := range in.Replicas {
		if r.Drained {
			drained = append(drained, i)
		} else {
			p.on[r.Disk] = append(p.on[r.Disk], i)
		}
	}
	p.drain(drained)
	limit := len(p.Moves) + diskMovesMax
	for in.Relieve && len(p.Moves) < limit && p.relieveOne() {
	}
	for in.Even && len(p.Moves) < limit && p.evenOne() {
	}
	return p.DiskPlan
}

type diskPlanner struct {
	DiskPlan
	in DiskInput
	on [][]int // for each disk, the replicas that have no move yet
}

func (p *diskPlanner) add(m DiskMove) {
	r := &p.in.Replicas[m.Replica]
	p.Moves = append(p.Moves, m)
	if m.To != r.Disk { // or else the space is needed only during the copy
		p.Disks[r.Disk] = p.Disks[r.Disk].Losing(r.Load)
		p.Disks[m.To] = p.Disks[m.To].Gaining(r.Load, 0)
	}
}

// drain places the largest replicas first, while there is the most choice. Those that have no size
// to speak of go by count, because they may yet grow.
func (p *diskPlanner) drain(replicas []int) {
	slices.SortStableFunc(replicas, func(a, b int) int { return cmp.Compare(p.in.Replicas[b].Bytes, p.in.Replicas[a].Bytes) })
	gained := make([]int, len(p.Disks))
	for _, i := range replicas {
		r := &p.in.Replicas[i]
		var best choice
		for to, d := range p.Disks {
			if d.Closed || d.Room() < r.Bytes {
				continue
			}
			after := d.Gaining(r.Load, 0)
			load := after.share()
			if r.Bytes < sameSizeBytes {
				load = float64(len(p.on[to]) + gained[to])
			}
			best.offer(DiskMove{Replica: i, To: to, Reason: Drained}, merit{oneIf(!after.Pressed()), -load})
		}
		if !best.found {
			p.Stranded = append(p.Stranded, i)
			continue
		}
		gained[best.move.To]++
		p.add(best.move)
	}
}

// relieveOne plans a move off the most urgent disk that can be helped, and reports whether there is one.
func (p *diskPlanner) relieveOne() bool {
	for _, from := range p.byUrgency() {
		switch d := p.Disks[from]; {
		case !d.Pressed() || p.Stuck[from] != "":
		case d.Filling() && p.moveBest(from, Filling, p.buysTime):
			return true
		case d.used() > d.UsedMax && p.moveBest(from, OverLimit, lowersLevel):
			return true
		default:
			p.Stuck[from] = p.whyStuck(from)
		}
	}
	return false
}

func (p *diskPlanner) evenOne() bool {
	lowest := math.Inf(1)
	for _, d := range p.Disks {
		lowest = min(lowest, d.share())
	}
	for _, from := range p.byUrgency() {
		if d := p.Disks[from]; !d.Closed && d.share()-lowest > evenGap && p.moveBest(from, Uneven, evensOut) {
			return true
		}
	}
	return false
}

func (p *diskPlanner) byUrgency() []int {
	order := make([]int, len(p.Disks))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(i, j int) int {
		a, b := p.Disks[i], p.Disks[j]
		return cmp.Or(cmp.Compare(a.secondsLeft(), b.secondsLeft()), cmp.Compare(b.share(), a.share()))
	})
	return order
}

// merit ranks moves, the most significant element first. Higher is better.
type merit [4]float64

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// choice is the best of the moves that it was offered.
type choice struct {
	found bool
	move  DiskMove
	merit merit
}

func (c *choice) offer(move DiskMove, m merit) {
	if !c.found || slices.Compare(m[:], c.merit[:]) > 0 {
		*c = choice{found: true, move: move, merit: m}
	}
}

// A rule judges the move of r between two disks, as they are before it.
type rule func(r *DiskReplica, from, to Disk) (m merit, useful bool)

func (p *diskPlanner) moveBest(from int, reason Reason, judge rule) bool {
	var best choice
	for _, i := range p.on[from] {
		r := &p.in.Replicas[i]
		for to := range p.Disks {
			if p.obstacle(r, to) != noObstacle {
				continue
			}
			if m, useful := judge(r, p.Disks[from], p.Disks[to]); useful {
				best.offer(DiskMove{Replica: i, To: to, Reason: reason}, m)
			}
		}
	}
	if !best.found {
		return false
	}
	p.add(best.move)
	// Two moves of one partition could choose the same broker or rack.
	name := p.in.Replicas[best.move.Replica].Name
	for disk := range p.on {
		p.on[disk] = slices.DeleteFunc(p.on[disk], func(i int) bool { return p.in.Replicas[i].Name == name })
	}
	return true
}

// buysTime prefers a move that ends before the disk is full, and then the one after which both disks last longest.
func (p *diskPlanner) buysTime(r *DiskReplica, from, to Disk) (merit, bool) {
	left := from.secondsLeft()
	source, target := from.Losing(r.Load), to.Gaining(r.Load, 0)
	useful := target.secondsLeft() > outlast*left
	helps := float64(r.Kept())+r.Growth*left >= sameSizeBytes
	if !helps {
		useful = left < imminent.Seconds() && target.secondsLeft() > 2*left
	}
	lasts := min(source.secondsLeft(), target.secondsLeft(), 2*from.Horizon.Seconds())
	inTime := helps && p.copySeconds(r) <= left
	return merit{oneIf(inTime), lasts, sizeMerit(r, !source.Filling()), -target.share()}, useful
}

func lowersLevel(r *DiskReplica, from, to Disk) (merit, bool) {
	target := to.Gaining(r.Load, 0)
	enough := from.Losing(r.Load).used() <= from.UsedMax
	return merit{oneIf(enough), sizeMerit(r, enough), -target.share()}, r.Kept() >= sameSizeBytes && target.relaxed()
}

// sizeMerit prefers the smallest of the replicas whose move is enough, and the largest of the others.
func sizeMerit(r *DiskReplica, enough bool) float64 {
	if enough {
		return -float64(r.Bytes)
	}
	return float64(r.Kept())
}

func evensOut(r *DiskReplica, from, to Disk) (merit, bool) {
	target := to.Gaining(r.Load, 0)
	before := from.share() - to.share()
	after := from.Losing(r.Load).share() - target.share()
	useful := !r.Resting && r.Kept() >= sameSizeBytes && before > evenGap && after > -before/2 && target.relaxed()
	return merit{before - math.Abs(after), before}, useful
}

func (p *diskPlanner) copySeconds(r *DiskReplica) float64 {
	if p.in.CopyRate <= 0 {
		return 0
	}
	return float64(r.Bytes) / float64(p.in.CopyRate)
}

// An obstacle keeps a replica from a disk. The higher it is, the closer the move is to being possible.
type obstacle int

const (
	noTarget obstacle = iota
	hasPartition
	wrongRack
	noRoom
	isPinned
	outrunsThrottle
	noObstacle
)

func (p *diskPlanner) obstacle(r *DiskReplica, to int) obstacle {
	source, target := &p.Disks[r.Disk], &p.Disks[to]
	switch {
	case to == r.Disk || target.Closed || p.in.Across && source.Broker == target.Broker:
		return noTarget
	case slices.Contains(r.Others, target.Broker):
		return hasPartition
	case p.inRackOf(r, target.Broker) > p.inRackOf(r, source.Broker):
		return wrongRack
	case float64(target.Room()) < float64(r.Bytes)+r.Growth*p.copySeconds(r), source.resembles(*target):
		return noRoom
	case r.Pinned:
		return isPinned
	case p.in.Across && p.in.CopyRate > 0 && r.Growth >= float64(p.in.CopyRate):
		return outrunsThrottle
	}
	return noObstacle
}

func (p *diskPlanner) inRackOf(r *DiskReplica, broker ids.NodeID) (n int) {
	for _, other := range r.Others {
		if p.in.Racks[other] == p.in.Racks[broker] {
			n++
		}
	}
	return n
}

// whyStuck explains by its largest replica why nothing leaves a disk.
func (p *diskPlanner) whyStuck(from int) string {
	if len(p.on[from]) == 0 {
		return "no replica is left that could move"
	}
	largest := slices.MaxFunc(p.on[from], func(a, b int) int { return cmp.Compare(p.in.Replicas[a].Kept(), p.in.Replicas[b].Kept()) })
	r := &p.in.Replicas[largest]
	nearest := noTarget
	for to := range p.Disks {
		nearest = max(nearest, p.obstacle(r, to))
	}
	place := "disk of the broker"
	if p.in.Across {
		place = "broker"
	}
	name := fmt.Sprintf("%s (%s)", r.Name, prose.Bytes(r.Bytes))
	switch {
	case nearest == noTarget:
		return fmt.Sprintf("no other %s takes replicas", place)
	case r.Kept() < sameSizeBytes && !p.Disks[from].Filling():
		return "its replicas are too small to make a difference"
	case nearest == hasPartition:
		return fmt.Sprintf("every available broker already has %s", name)
	case nearest == wrongRack:
		return fmt.Sprintf("%s would be in fewer racks", name)
	case nearest == noObstacle && p.Disks[from].Filling():
		return fmt.Sprintf("no other %s would last much longer with %s", place, name)
	case nearest == isPinned:
		return fmt.Sprintf("%s is pinned until moldau cluster balance --unpin", name)
	case nearest == outrunsThrottle:
		return fmt.Sprintf("%s grows faster than balancer.throttle.bytes.per.second", name)
	}
	return fmt.Sprintf("no other %s has room for %s", place, name)
}
