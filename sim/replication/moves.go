package replication

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// moveReplicas has an operator start, redirect and cancel moves. Some follow each other so closely
// that a replica is dropped and added again before its broker has heard of either.
func (w *world) moveReplicas() {
	if !w.faults {
		return
	}
	w.at(1+w.rng.IntN([]int{delayMax, second}[w.rng.IntN(2)]), w.moveReplicas)
	s := w.quorum.leader
	if s == nil {
		return
	}
	number, broker := w.rng.IntN(partitions), []ids.NodeID{ids.NodeID(w.rng.IntN(len(w.hosts)))}
	switch w.rng.IntN(12) {
	case 0:
		s.command(balance.Command{Action: balance.Drain, Brokers: broker})
	case 1, 2:
		s.command(balance.Command{Action: balance.Undrain, Brokers: w.quorum.image().Balancer().Draining})
	case 3:
		s.command(balance.Command{Action: balance.Balance, Unpin: true})
	case 4:
		s.command(balance.Command{Action: balance.SetFactor, Factor: 1 + w.rng.IntN(3)})
	case 5, 6:
		s.reassign(number, nil)
	default:
		var target []ids.NodeID
		for _, node := range w.rng.Perm(len(w.hosts))[:1+w.rng.IntN(3)] {
			target = append(target, ids.NodeID(node))
		}
		s.reassign(number, target)
	}
}

func (s *seat) command(cmd balance.Command) {
	s.client(false, func(c *controller.Core) []metadata.Record {
		_, recs, _ := c.Command(&cmd)
		return recs
	})
}

// reassign moves a partition to target; nil cancels its move.
func (s *seat) reassign(number int, target []ids.NodeID) {
	p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	p.Partition = int32(number)
	for _, node := range target {
		p.Replicas = append(p.Replicas, int32(node))
	}
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topicName, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{p}}}
	s.client(false, func(c *controller.Core) []metadata.Record {
		_, recs := c.AlterPartitionReassignments(req)
		return recs
	})
}

// drop deletes a replica's log. The empty one in its place has no leader until a move adds it.
func (h *host) drop(number int) {
	if h.disks[number].end() > 0 {
		h.world.tracef("node %d deletes its log of partition %d", h.node, number)
	}
	for _, f := range h.fetching {
		f.fetcher.Unfollow(keyOf(number))
	}
	rules := h.replicas[number].rules
	h.disks[number] = &disk{}
	h.open(number)
	h.replicas[number].rules = rules
	h.replicas[number].core.SetRules(rules)
}

// dropMoved deletes the logs of the replicas that were moved away while the broker was down.
func (h *host) dropMoved(img *metadata.Image) {
	for number := range h.disks {
		if p, ok := img.Partition(topicPartition(number)); ok && !slices.Contains(p.Replicas, h.node) {
			h.drop(number)
		}
	}
}

// dropped checks a change that takes in-sync replicas away from a partition: the rest must have all
// that was acknowledged, and on disk if only one is left.
func (j *judge) dropped(number int, was, now *metadata.Partition) {
	if metadata.Except(slices.Concat(was.ISR, was.ELR), now.Replicas) == nil {
		return
	}
	j.moves++
	known := &j.partitions[number]
	if len(now.ISR) == 0 {
		j.fail("partition %d: replicas %v become %v, and none of these is in sync", number, was.Replicas, now.Replicas)
	}
	if !known.begun {
		return // what the unclean leader lacks is still counted as acknowledged
	}
	synced := len(now.Replicas) == 1 && j.world.rules.Durability != partition.DurabilityOS
	for _, node := range now.ISR {
		h := j.world.hosts[node]
		for o := h.disks[number].start; int(o) < len(known.acked) && !h.lost; o++ {
			got, _ := h.disks[number].at(o)
			if known.acked[o] != ids.NoLeaderEpoch && (got != known.committed[o] || synced && o >= h.disks[number].durable) {
				j.fail("partition %d: replicas %v become %v before node %d has offset %d (synced up to %d)", number, was.Replicas, now.Replicas, node, o, h.disks[number].durable)
				return
			}
		}
	}
}
