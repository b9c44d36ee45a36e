package handler

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ShareGroupDescribe: v1 (KIP-932)
func init() {
	register(API{
		Key: kmsg.ShareGroupDescribe, Min: 1, Max: 1, serve: shareGroupDescribe, Remark: manyGroups,
		Rights: "Describe on each group and on all topics that are assigned in it",
	})
}

func shareGroupDescribe(h *Handlers, x *server.Exchange) {
	var req kmsg.ShareGroupDescribeRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	names := slices.DeleteFunc(firstGroups(req.GroupIDs), again[string]())
	resp := &kmsg.ShareGroupDescribeResponse{Groups: make([]kmsg.ShareGroupDescribeResponseGroup, len(names))}
	all := newGather(len(names), func() { reply(x, resp) })
	for i, name := range names {
		answer := func(response any, err error) {
			out := &resp.Groups[i]
			if err == nil {
				*out = response.(*kmsg.ShareGroupDescribeResponse).Groups[0]
				out.ErrorMessage, err = truncateMessage(out.ErrorMessage), a.checkShared(out.Members)
			}
			if err != nil {
				*out = kmsg.ShareGroupDescribeResponseGroup{GroupID: name, ErrorCode: code(err), ErrorMessage: message(err)}
			}
			out.AuthorizedOperations = a.operations(req.IncludeAuthorizedOperations && out.ErrorCode == 0, acl.Group, name)
			all.end()
		}
		if err := h.checkShareAdmin(a, acl.Describe, name); err != nil {
			answer(nil, err)
		} else {
			h.askGroup(x, name, &kmsg.ShareGroupDescribeRequest{Version: req.Version, GroupIDs: []string{name}}, false, answer)
		}
	}
	all.end()
}

// checkShareAdmin checks what every request about a share group has that is not a member's.
func (h *Handlers) checkShareAdmin(a *access, op acl.Operation, group string) error {
	err := h.checkShares()
	if err == nil {
		err = a.check(op, acl.Group, group)
	}
	if err == nil && group == "" {
		err = fmt.Errorf("the group id is empty: %w", kerr.InvalidGroupID)
	}
	return err
}

// checkShared is check for describing every topic that members have.
func (a *access) checkShared(members []kmsg.ShareGroupDescribeResponseGroupMember) error {
	for i := range members {
		for _, t := range members[i].Assignment.TopicPartitions {
			if err := a.check(acl.Describe, acl.Topic, t.Topic); err != nil {
				return err
			}
		}
	}
	return nil
}
