package group

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/connect/store"
)

// MayRun reports whether a member of the group may be running a task of a connector. A member claims
// a task until it has stopped it, so once this is false for a stopped connector, all its tasks have ended.
func MayRun(ctx context.Context, client kmsg.Requestor, group, connector string) (bool, error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{group}
	resp, err := req.RequestWith(ctx, client)
	if err != nil || len(resp.Groups) != 1 {
		return true, err
	}
	g := resp.Groups[0]
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return true, err
	}
	// Claims and assignments are shown only while the group is stable.
	return slices.ContainsFunc(g.Members, func(m kmsg.DescribeGroupsResponseGroupMember) bool {
		var c claim
		var a Assignment
		if g.State != "Stable" || json.Unmarshal(m.ProtocolMetadata, &c) != nil || json.Unmarshal(m.MemberAssignment, &a) != nil {
			return true
		}
		return slices.ContainsFunc(append(c.Tasks, a.Tasks...), func(id store.ID) bool { return id.Connector == connector })
	}), nil
}
