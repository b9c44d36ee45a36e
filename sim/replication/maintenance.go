package replication

import (
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/maintenance"
)

// maintain has an operator and a roll turn maintenance mode on and off, for any number of brokers at a
// time. Once the world heals the operator only turns it off, so the preferred replicas must lead again.
func (w *world) maintain() {
	w.at(1+w.rng.IntN(second), w.maintain)
	switch {
	case w.quorum.leader == nil:
	case w.faults:
		node := int32(w.rng.IntN(len(w.hosts)))
		w.quorum.leader.setMaintenance(maintenance.Command{Nodes: []int32{node}, On: w.rng.IntN(2) == 0, ForRoll: w.rng.IntN(3) == 0})
	default:
		for _, h := range w.hosts {
			w.quorum.leader.setMaintenance(maintenance.Command{Nodes: []int32{int32(h.node)}})
		}
	}
}

func (s *seat) setMaintenance(cmd maintenance.Command) {
	s.client(false, func(c *controller.Core) []metadata.Record {
		recs, _ := c.SetMaintenance(&cmd, nil)
		if len(recs) > 0 {
			s.world.tracef("operator: maintenance %+v", cmd)
		}
		return recs
	})
}

// demoted checks that one look of the controller has moved every leadership that can move.
func (j *judge) demoted(img *metadata.Image) {
	for number := range j.partitions {
		if p, ok := img.Partition(topicPartition(number)); ok {
			j.leadsOfNecessity(number, p, img)
		}
	}
}

// leadsOfNecessity checks that a broker in maintenance mode leads only if no other is in sync. That it
// does lead then is a rule of sound.
func (j *judge) leadsOfNecessity(number int, p *metadata.Partition, img *metadata.Image) {
	for _, node := range p.ISR {
		if img.InMaintenance(p.Leader) && !img.InMaintenance(node) {
			j.fail("partition %d: node %d leads in maintenance mode, and node %d is in sync", number, p.Leader, node)
		}
	}
}
