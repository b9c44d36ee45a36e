package assign

import (
	"cmp"
	"math/bits"
	"slices"
)

// Task is one partition of one sub-topology.
type Task struct {
	Group     string // names the sub-topology
	Partition int32
	Stateful  bool
}

// Member is an instance, and what it reports when it joins. Tasks that do not exist are ignored.
type Member struct {
	ID              string
	Active, Standby []Task
	// Lag has the records that the member would have to restore, for each task of which it has
	// state on disk or in memory.
	Lag map[Task]int64
	// Generation is the one in which the member got Active. If several members claim a task, it
	// belongs to the one with the highest.
	Generation int32
}

// Assignment is what one member does. Both lists are sorted, and no task is in both.
type Assignment struct{ Active, Standby []Task }

// Assign returns an assignment for each member, with the given number of standbys for each stateful
// task as far as there are members. A task that has to move is given to nobody, so that its owner
// revokes it; followUp then says that another round is needed to hand it to its new owner.
func Assign(tasks []Task, members []Member, standbys int) (_ map[string]Assignment, followUp bool) {
	assignments := make(map[string]Assignment, len(members))
	if len(members) == 0 {
		return assignments, false
	}
	members = slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	plans := newPlans(tasks, members)
	placeActive(plans, len(members))
	placeStandbys(plans, len(members), standbys)

	result := make([]Assignment, len(members))
	for _, p := range plans {
		if p.owner == nobody || p.owner == p.active {
			result[p.active].Active = append(result[p.active].Active, p.task)
		} else {
			followUp = true
			// The next owner must not discard its copy while it waits.
			if slices.Contains(p.followers, p.active) {
				p.standbys = append(p.standbys, p.active)
			}
		}
		for _, m := range p.standbys {
			result[m].Standby = append(result[m].Standby, p.task)
		}
	}
	for m, member := range members {
		assignments[member.ID] = result[m]
	}
	return assignments, followUp
}

// plan is what is known and decided about one task. Members are indexes in order of ID.
type plan struct {
	task      Task
	owner     int         // who runs it now, or nobody
	followers []int       // who has it as a standby now
	restore   map[int]int // the cost of restoring, for each member that has some of its state

	active   int
	standbys []int
}

const nobody = -1

// The cost of restoring is the logarithm of the lag, or one of these.
const (
	unknownLagCost = 64
	coldCost       = 128
)

func (p *plan) restoreCost(member int) int {
	if cost, ok := p.restore[member]; ok || !p.task.Stateful {
		return cost
	}
	return coldCost
}

// newPlans returns a plan for each task, sorted by group and partition.
func newPlans(tasks []Task, members []Member) []*plan {
	// A member with another version of the topology may disagree on what is stateful.
	key := func(t Task) Task { return Task{Group: t.Group, Partition: t.Partition} }
	var plans []*plan
	byTask := make(map[Task]*plan, len(tasks))
	for _, t := range tasks {
		if byTask[key(t)] == nil {
			byTask[key(t)] = &plan{task: t, owner: nobody, restore: map[int]int{}}
			plans = append(plans, byTask[key(t)])
		}
	}
	for m, member := range members {
		for _, t := range member.Standby {
			if p := byTask[key(t)]; p != nil && p.task.Stateful && !slices.Contains(p.followers, m) {
				p.followers, p.restore[m] = append(p.followers, m), unknownLagCost
			}
		}
		for _, t := range member.Active {
			if p := byTask[key(t)]; p != nil && (p.owner == nobody || member.Generation > members[p.owner].Generation) {
				p.owner = m
			}
		}
		for t, lag := range member.Lag {
			if p := byTask[key(t)]; p != nil && p.task.Stateful {
				p.restore[m] = min(p.restoreCost(m), bits.Len64(uint64(max(lag, 0))))
			}
		}
	}
	slices.SortFunc(plans, func(a, b *plan) int {
		return cmp.Or(cmp.Compare(a.task.Group, b.task.Group), cmp.Compare(a.task.Partition, b.task.Partition))
	})
	return plans
}
