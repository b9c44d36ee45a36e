package groups

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/kafka/linkapi"
)

var errNoResponse = errors.New("the group's coordinator does not respond")

// fetched is the response about one group, or why there is none.
type fetched struct {
	kmsg.OffsetFetchResponseGroup
	err error
}

// fetch sends OffsetFetch to the groups' coordinators, with many groups in a request where they allow it. The
// result has every group.
func fetch(ctx context.Context, client *kgo.Client, groups []kmsg.OffsetFetchRequestGroup, stable bool) map[string]fetched {
	all := make(map[string]fetched, len(groups))
	for i := range groups {
		all[groups[i].Group] = fetched{err: errNoResponse}
	}
	for chunk := range slices.Chunk(groups, groupsPerRequest) {
		for _, shard := range client.RequestSharded(ctx, &kmsg.OffsetFetchRequest{Groups: chunk, RequireStable: stable}) {
			if resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse); ok && shard.Err == nil {
				for _, g := range resp.Groups {
					all[g.Group] = fetched{OffsetFetchResponseGroup: g, err: kerr.ErrorForCode(g.ErrorCode)}
				}
			} else if req, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok && shard.Err != nil {
				for i := range req.Groups {
					all[req.Groups[i].Group] = fetched{err: shard.Err}
				}
			}
		}
	}
	return all
}

// askFor returns the part of a request that asks for all offsets of a group.
func askFor(name string) kmsg.OffsetFetchRequestGroup {
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = name
	return g
}

// updated is the result of an update of one group.
type updated struct {
	linkapi.GroupState
	err error
}

// update sends updates to the groups' coordinators on this cluster. The result has every group.
func update(ctx context.Context, target *kgo.Client, updates map[string]linkapi.GroupUpdate) map[string]updated {
	groups := make([]kmsg.OffsetFetchRequestGroup, 0, len(updates))
	for name, u := range updates {
		g := askFor(name)
		linkapi.GroupUpdateField.Set(&g.UnknownTags, u)
		groups = append(groups, g)
	}
	all := make(map[string]updated, len(updates))
	for name, f := range fetch(ctx, target, groups, false) {
		state, err := linkapi.GroupStateField.Get(&f.UnknownTags)
		switch {
		case f.err != nil || err != nil:
			all[name] = updated{err: errors.Join(f.err, err)}
		case state == nil:
			all[name] = updated{err: errors.New("the release of the group's coordinator has no links; upgrade every node")}
		default:
			all[name] = updated{GroupState: *state}
		}
	}
	return all
}

// inquire is update without changes.
func inquire(ctx context.Context, target *kgo.Client, names []string) map[string]updated {
	updates := make(map[string]linkapi.GroupUpdate, len(names))
	for _, name := range names {
		updates[name] = linkapi.GroupUpdate{}
	}
	return update(ctx, target, updates)
}
