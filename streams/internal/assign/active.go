package assign

import (
	"maps"
	"slices"
)

// placeActive sets the active member of each plan. One unit flows from each task to the sink:
//
//	task -> (its group's pool ->) the share of one member in its group -> that member -> sink
//
// A task has a direct edge only to members that own it or have state of it. The pool stands for all
// others, which keeps the network sparse.
func placeActive(plans []*plan, members int) {
	// Each cost exceeds the sum of all lesser ones.
	moveCost := int64(coldCost * (len(plans) + 1))
	n := placement{moveCost: moveCost, extraCost: 2 * moveCost * int64(len(plans)+1)}
	n.sink = n.addNode()
	for range members {
		n.members = append(n.members, n.addShare(n.sink, len(plans)/members))
	}
	var groups []*group
	for len(plans) > 0 {
		size := 1
		for size < len(plans) && plans[size].task.Group == plans[0].task.Group {
			size++
		}
		groups, plans = append(groups, n.addGroup(plans[:size])), plans[size:]
	}
	for _, g := range groups {
		for _, task := range g.tasks {
			n.push(task, n.sink)
		}
	}
	for _, g := range groups {
		n.read(g)
	}
}

type placement struct {
	network
	sink                int
	members             []int
	moveCost, extraCost int64
}

// group is the nodes of one sub-topology.
type group struct {
	plans  []*plan
	tasks  []int
	pool   int
	shares []int // by member; consecutive
}

// addShare adds a node that passes on an even share for free, and one more at the highest cost. So
// every even share is filled in the cheapest flow.
func (n *placement) addShare(to, even int) int {
	node := n.addNode()
	n.addEdge(node, to, even, 0)
	n.addEdge(node, to, 1, n.extraCost)
	return node
}

func (n *placement) addGroup(plans []*plan) *group {
	g := &group{plans: plans, pool: n.addNode()}
	for _, member := range n.members {
		share := n.addShare(member, len(plans)/len(n.members))
		n.addEdge(g.pool, share, len(plans), 0)
		g.shares = append(g.shares, share)
	}
	for _, p := range plans {
		task := n.addNode()
		g.tasks = append(g.tasks, task)
		var move int64
		if p.owner != nobody {
			move = n.moveCost
			n.addEdge(task, g.shares[p.owner], 1, 0)
		}
		for _, m := range slices.Sorted(maps.Keys(p.restore)) {
			n.addEdge(task, g.shares[m], 1, move+int64(p.restore[m]))
		}
		n.addEdge(task, g.pool, 1, move+int64(p.restoreCost(nobody)))
	}
	return g
}

func (n *placement) read(g *group) {
	for i, p := range g.plans {
		share := n.take(g.tasks[i])
		if share == g.pool {
			share = n.take(g.pool)
		}
		p.active = share - g.shares[0]
	}
}
