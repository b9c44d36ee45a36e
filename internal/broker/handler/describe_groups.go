package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// DescribeGroups: v0-v6, of classic groups
//
//	v3 authorized operations (KIP-430); v4 static members (KIP-345); v6 GROUP_ID_NOT_FOUND (KIP-1043)
func init() {
	register(API{
		Key: kmsg.DescribeGroups, Min: 0, Max: 6, serve: describeGroups, Remark: manyGroups,
		Rights: "Describe on each group",
	})
}

func describeGroups(h *Handlers, x *server.Exchange) {
	var req kmsg.DescribeGroupsRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	req.Groups = slices.DeleteFunc(firstGroups(req.Groups), again[string]())
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(req.Groups))
	all := newGather(len(req.Groups), func() { reply(x, resp) })
	for i, name := range req.Groups {
		if err := a.check(acl.Describe, acl.Group, name); err != nil {
			resp.Groups[i] = kmsg.NewDescribeGroupsResponseGroup()
			resp.Groups[i].Group, resp.Groups[i].ErrorCode = name, code(err)
			all.end()
			continue
		}
		one := kmsg.NewPtrDescribeGroupsRequest()
		one.Version, one.Groups = req.Version, []string{name}
		h.askGroup(x, name, one, false, func(response any, err error) {
			out := &resp.Groups[i]
			*out = kmsg.NewDescribeGroupsResponseGroup()
			out.Group = name
			if described, ok := response.(*kmsg.DescribeGroupsResponse); ok && err == nil {
				*out = described.Groups[0]
				out.ErrorMessage = truncateMessage(out.ErrorMessage)
			} else {
				out.ErrorCode = code(err)
			}
			out.AuthorizedOperations = a.operations(req.IncludeAuthorizedOperations && out.ErrorCode == 0, acl.Group, name)
			all.end()
		})
	}
	all.end()
}
