package handler

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/kafka/acl"
)

// ConsumerGroupDescribe: v0-v1 (KIP-848)
//
//	v1 member type (KIP-1099)
func init() {
	register(API{
		Key: kmsg.ConsumerGroupDescribe, Min: 0, Max: 1, serve: consumerGroupDescribe,
		Remark: manyGroups,
		Rights: "Describe on each group and on all topics that are assigned in it",
	})
}

func consumerGroupDescribe(h *Handlers, x *server.Exchange) {
	var req kmsg.ConsumerGroupDescribeRequest
	if !decode(x, &req) {
		return
	}
	a := h.access(x)
	x.Defer()
	x.FreeBody()
	req.Groups = slices.DeleteFunc(firstGroups(req.Groups), again[string]())
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	resp.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(req.Groups))
	all := newGather(len(req.Groups), func() { reply(x, resp) })
	for i, name := range req.Groups {
		answer := func(response any, err error) {
			out := &resp.Groups[i]
			*out = kmsg.NewConsumerGroupDescribeResponseGroup()
			out.Group = name
			if described, ok := response.(*kmsg.ConsumerGroupDescribeResponse); !ok || err != nil {
				out.ErrorCode = code(err)
			} else if err := a.checkAssigned(described.Groups[0].Members); err != nil {
				out.ErrorCode, out.ErrorMessage = code(err), new("the group is assigned topics that the client may not describe")
			} else {
				*out = described.Groups[0]
				out.ErrorMessage = truncateMessage(out.ErrorMessage)
			}
			out.AuthorizedOperations = a.operations(req.IncludeAuthorizedOperations && out.ErrorCode == 0, acl.Group, name)
			all.end()
		}
		switch {
		case !h.consumerProtocol():
			answer(nil, kerr.UnsupportedVersion)
		case a.check(acl.Describe, acl.Group, name) != nil:
			answer(nil, kerr.GroupAuthorizationFailed)
		case name == "":
			answer(nil, kerr.InvalidGroupID)
		default:
			one := kmsg.NewPtrConsumerGroupDescribeRequest()
			one.Version, one.Groups = req.Version, []string{name}
			h.askGroup(x, name, one, false, answer)
		}
	}
	all.end()
}

// checkAssigned is check for describing every topic that members have or are to get.
func (a *access) checkAssigned(members []kmsg.ConsumerGroupDescribeResponseGroupMember) error {
	if a == nil {
		return nil
	}
	checked := make(map[string]bool)
	for i := range members {
		for _, t := range slices.Concat(members[i].Assignment.TopicPartitions, members[i].TargetAssignment.TopicPartitions) {
			if checked[t.Topic] {
				continue
			}
			checked[t.Topic] = true
			if err := a.check(acl.Describe, acl.Topic, t.Topic); err != nil {
				return err
			}
		}
	}
	return nil
}
