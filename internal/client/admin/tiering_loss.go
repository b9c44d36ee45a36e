package admin

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// A lostCopy is a replica whose disk has offsets that the bucket has lost, and the leader lacks.
type lostCopy struct {
	broker int32
	from   int64 // the first of them
}

// lostCopies finds the copies of what a leader reports lost in the reports of the brokers. The most
// complete comes first.
func lostCopies(leader wire.TieredReplica, reports map[int32]wire.TieringReport) (copies []lostCopy) {
	if !leader.Leader || leader.Loss == nil {
		return nil
	}
	for _, broker := range leader.Loss.Replicas {
		for _, r := range reports[broker].Replicas {
			from := max(r.LocalStart, leader.Loss.Base)
			if r.Topic == leader.Topic && r.Partition == leader.Partition && from < min(leader.Loss.End, leader.LocalStart) {
				copies = append(copies, lostCopy{broker: broker, from: from})
			}
		}
	}
	slices.SortStableFunc(copies, func(a, b lostCopy) int { return cmp.Compare(a.from, b.from) })
	return copies
}

// withCopies puts the election of a copy before the other ways out of a leader's problem, which may
// delete the records.
func withCopies(p Problem, leader wire.TieredReplica, copies []lostCopy) Problem {
	if len(copies) == 0 {
		return p
	}
	best := copies[0]
	var holders []int32
	for _, c := range copies {
		if c.from == best.from {
			holders = append(holders, c.broker)
		}
	}
	order := append([]int32{best.broker}, Except(leader.Loss.Replicas, []int32{best.broker})...)
	name := fmt.Sprintf("%s:%d", leader.Topic, leader.Partition)
	p.Do = fmt.Sprintf("the lost offsets from %d on are still on the disk of %s, and a leader that has them uploads them again: "+
		"run moldau partition move %s --to %s and then moldau partition leader %[3]s; only if that fails, %[5]s",
		best.from, brokersText(holders), name, prose.Nodes(order), p.Do)
	return p
}
