package group

import (
	"fmt"

	"github.com/moldau/moldau/internal/kafka/wire"
)

// rebalanceNote is why and when a group last began to rebalance, for its operators. It is soft state:
// no record has it, so it is zero after a load.
type rebalanceNote struct{ last wire.Rebalance }

func (n *rebalanceNote) lastRebalance() *wire.Rebalance { return &n.last }

// noteEpoch notes the reason of a new epoch once its record has been replayed, which may be what
// creates the group.
func (s *Shard) noteEpoch(ev *event, name, reason string) {
	note := wire.NewRebalance(reason, ev.now.UnixMilli())
	ev.after(func() {
		if g := s.groups[name]; g != nil {
			*g.lastRebalance() = note
		}
	})
}

// subscriptionReason describes a change of the topics that a member names.
func subscriptionReason(member string, isNew bool, topics int) string {
	if isNew {
		return "new member " + member + " joined"
	}
	return fmt.Sprintf("member %s changed its subscription to %d topics", member, topics)
}
