package link

import (
	"context"
	"slices"

	"github.com/moldau/moldau/internal/broker/link/groups"
	"github.com/moldau/moldau/internal/kafka/linkapi"
)

// HandOver has the links of the asked partitions fetch a group's last offsets from their sources, and returns the
// partitions for which the consumer must ask again. state is what the group has here. A link that is paused, or
// that leaves the group out, does nothing.
func (s *Service) HandOver(ctx context.Context, group string, state linkapi.GroupState, asked []linkapi.Place) (pending []linkapi.Place) {
	img := s.cfg.Image()
	byLink := make(map[string][]linkapi.Place)
	for _, at := range asked {
		if t, ok := img.TopicByID(at.Topic); ok && t.Link != nil {
			byLink[t.Link.Link] = append(byLink[t.Link.Link], at)
		}
	}
	for name, places := range byLink {
		r := s.runners()[name]
		if r == nil { // the broker or the link has just begun
			r, _ = s.runner(name)
		}
		if r == nil || r.state() != linkapi.LinkActive {
			continue
		}
		for _, f := range r.followers {
			if offsets, ok := f.follower.(*groups.Follower); ok {
				pending = slices.Concat(pending, offsets.HandOver(ctx, group, state, places))
			}
		}
	}
	return pending
}
