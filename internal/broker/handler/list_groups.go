package handler

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// ListGroups: v0-v5
//
//	v4 filter by state (KIP-518); v5 filter by type (KIP-848)
func init() {
	register(API{
		Key: kmsg.ListGroups, Min: 0, Max: 5, serve: listGroups,
		Rights: "Describe on the cluster to list all groups; otherwise those with Describe are listed",
	})
}

func listGroups(h *Handlers, x *server.Exchange) {
	var req kmsg.ListGroupsRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	list := group.NewListGroups(req.StatesFilter, req.TypesFilter)
	if wire.RebalancesAsked(&req.UnknownTags) {
		list.ShowsRebalance = func(name string) bool { return a.allows(acl.Describe, acl.Group, name) }
	}
	if wire.GapsAsked(&req.UnknownTags) {
		list.ShowsGaps = func(name, topic string) bool {
			return a.allows(acl.Describe, acl.Group, name) && a.allows(acl.Describe, acl.Topic, topic)
		}
	}
	h.Groups.RequestAll(list, func(responses []any, err error) {
		resp := kmsg.NewPtrListGroupsResponse()
		if err != nil { // a part of the groups would look like all
			resp.ErrorCode = code(err)
			reply(x, resp)
			return
		}
		resp.Groups = []kmsg.ListGroupsResponseGroup{}
		for _, r := range responses {
			if groups, ok := r.([]kmsg.ListGroupsResponseGroup); ok {
				resp.Groups = append(resp.Groups, groups...)
			}
		}
		if !a.allowsCluster(acl.Describe) {
			resp.Groups = slices.DeleteFunc(resp.Groups, func(g kmsg.ListGroupsResponseGroup) bool { return !a.allows(acl.Describe, acl.Group, g.Group) })
		}
		slices.SortFunc(resp.Groups, func(a, b kmsg.ListGroupsResponseGroup) int { return cmp.Compare(a.Group, b.Group) })
		reply(x, resp)
	})
}
