//go:build upgrade && linux

package upgrade

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const streamsGroupID = "tasks"

// streamsGroup is a group of KIP-1071, whose members outlive restarts.
type streamsGroup struct {
	next      []*kmsg.StreamsGroupHeartbeatRequest // the next heartbeat of each member
	described string                               // at the end of the last round
}

// round expects the group's epochs, topology, members and tasks as they were, and adds a member.
// The others must be able to give up tasks for it, with the epochs that they had.
func (g *streamsGroup) round(r *round) {
	if r.number == 0 {
		r.createTopic("task-input", 6)
	} else {
		r.awaitStreamsCoordinator("the streams group is as it was", func(ctx context.Context, coordinator *kgo.Broker) error {
			group, err := describeStreamsGroup(ctx, coordinator)
			if now := asJSON(r.t, group); err == nil && now != g.described {
				err = fmt.Errorf("it is\n%s\nwant\n%s", now, g.described)
			}
			return err
		})
	}
	g.next = append(g.next, joinStreamsGroup(named("member", r.number)))
	r.awaitStreamsCoordinator("every member of the streams group has tasks", func(ctx context.Context, coordinator *kgo.Broker) error {
		if err := g.heartbeat(ctx, coordinator); err != nil {
			return err
		}
		group, err := describeStreamsGroup(ctx, coordinator)
		if err != nil {
			return err
		}
		g.described = asJSON(r.t, group)
		idle := slices.ContainsFunc(group.Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) bool {
			return len(m.Assignment.ActiveTasks) == 0
		})
		if group.State != "Stable" || len(group.Members) != len(g.next) || idle {
			return fmt.Errorf("it is %s", g.described)
		}
		return nil
	})
}

// heartbeat sends one for each member, which takes the tasks that it is given.
func (g *streamsGroup) heartbeat(ctx context.Context, coordinator *kgo.Broker) error {
	for i, req := range g.next {
		resp, err := req.RequestWith(ctx, coordinator)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return fmt.Errorf("the heartbeat of %s: %w", req.MemberID, err)
		}
		g.next[i] = &kmsg.StreamsGroupHeartbeatRequest{
			Group:                  streamsGroupID,
			MemberID:               req.MemberID,
			MemberEpoch:            resp.MemberEpoch,
			RebalanceTimeoutMillis: -1,
			ActiveTasks:            resp.ActiveTasks,
			StandbyTasks:           resp.StandbyTasks,
			WarmupTasks:            resp.WarmupTasks,
		}
	}
	return nil
}

func joinStreamsGroup(member string) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group:                  streamsGroupID,
		MemberID:               member,
		ProcessID:              &member,
		RebalanceTimeoutMillis: 900_000,
		ActiveTasks:            none,
		StandbyTasks:           none,
		WarmupTasks:            none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"task-input"}, RepartitionSinkTopics: []string{"tasks-repartition"}},
			{
				SubtopologyID:           "1",
				RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "tasks-repartition", NumPartitions: 2}},
				StateChangelogTopics:    []kmsg.TopicInfo{{Topic: "tasks-changelog"}},
			},
		}},
	}
}

func describeStreamsGroup(ctx context.Context, coordinator *kgo.Broker) (group kmsg.StreamsGroupDescribeResponseGroup, _ error) {
	resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroupID}}).RequestWith(ctx, coordinator)
	if err != nil {
		return group, err
	}
	return resp.Groups[0], kerr.ErrorForCode(resp.Groups[0].ErrorCode)
}

// awaitStreamsCoordinator is await with the group's coordinator, to which kgo does not route these requests.
func (c *cluster) awaitStreamsCoordinator(what string, done func(context.Context, *kgo.Broker) error) {
	c.t.Helper()
	c.await(what, func(ctx context.Context) error {
		client, admin := c.client()
		defer client.Close()
		found := admin.FindGroupCoordinators(ctx, streamsGroupID)
		if err := found.Error(); err != nil {
			return err
		}
		return done(ctx, client.Broker(int(found[streamsGroupID].NodeID)))
	})
}

func asJSON(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	must(t, err)
	return string(text)
}
