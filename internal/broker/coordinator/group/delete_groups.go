package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
)

// deleteGroups: v0-v2 (KIP-229). A group without members is deleted with its offsets. A share group
// must be the only one in its request, because the reply waits for the share coordinator.
func (s *Shard) deleteGroups(ev *event, t runtime.Ticket, m *kmsg.DeleteGroupsRequest) {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	resp.Version = m.Version
	for _, name := range m.Groups {
		deleted := kmsg.NewDeleteGroupsResponseGroup()
		deleted.Group = name
		switch g, ok := s.groups[name]; {
		case !ok:
			deleted.ErrorCode = kerr.GroupIDNotFound.Code
		case !g.isEmpty():
			deleted.ErrorCode = kerr.NonEmptyGroup.Code
		case s.share(name) != nil:
			s.deleteShareGroup(ev, s.share(name), func(ev *event, err error) {
				deleted.ErrorCode = errorCode(err)
				resp.Groups = append(resp.Groups, deleted)
				ev.reply(t, resp)
			})
			return
		default:
			ev.write(s.offsetTombstones(name)...)
			ev.write(g.tombstones()...)
			ev.after(func() { delete(s.gaps.lost.byGroup, name) })
		}
		resp.Groups = append(resp.Groups, deleted)
	}
	ev.reply(t, resp)
}
