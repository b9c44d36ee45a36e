package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const streamsGroup = "groups"

// streamThreads times a streams group with a stateless and a stateful subtopology: its start, the leave of
// one member, and the join of one. Each member is a process of its own, and restores state at once.
func streamThreads() error {
	for _, topic := range []string{"input", "repartition", "changelog"} {
		if _, err := makeTopic(topic, *parts); err != nil {
			return err
		}
	}
	if err := awaitCoordinator(); err != nil {
		return err
	}
	app := &application{running: make(map[string]load)}
	lastLeaves := make(chan struct{})
	err := app.measure(fmt.Sprintf("%d members start %d tasks", *count, 2**parts), *count, func() {
		for i := range *count - 1 {
			app.start(fmt.Sprint("member-", i), nil)
		}
		app.start("last", lastLeaves)
	})
	if err != nil {
		return err
	}
	if err := app.measure("one leaves", *count-1, func() { close(lastLeaves) }); err != nil {
		return err
	}
	return app.measure("one joins", *count, func() { app.start("new", nil) })
}

// application knows what its members run.
type application struct {
	mu      sync.Mutex
	running map[string]load
}

type load struct{ active, warmups int }

func (a *application) measure(what string, members int, change func()) error {
	c := begin()
	change()
	for !a.isSettled(members) {
		if time.Since(c.began) > time.Minute {
			return fmt.Errorf("%s: the group has not settled after a minute", what)
		}
		time.Sleep(5 * time.Millisecond)
	}
	c.report(what)
	return nil
}

// isSettled reports whether all tasks run, no member is more than one short of its share, and none warms up.
func (a *application) isSettled(members int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	all, active := 2**parts, 0
	for _, l := range a.running {
		if l.warmups > 0 || l.active < all/members-1 {
			return false
		}
		active += l.active
	}
	return len(a.running) == members && active == all
}

func (a *application) start(id string, leave <-chan struct{}) {
	go func() { fail(a.run(id, leave)) }()
}

// run sends heartbeats as Kafka Streams does: at the interval that it is told, and at once to confirm an assignment.
func (a *application) run(id string, leave <-chan struct{}) error {
	c, err := dial()
	if err != nil {
		return err
	}
	defer c.Close()
	for req := streamsJoin(id); ; {
		resp, err := streamsBeat(c, req)
		if err != nil || req.MemberEpoch < 0 {
			return err
		}
		req = &kmsg.StreamsGroupHeartbeatRequest{Group: streamsGroup, MemberID: id, MemberEpoch: resp.MemberEpoch, RebalanceTimeoutMillis: -1}
		if resp.ActiveTasks != nil {
			a.confirm(req, resp)
			continue
		}
		select {
		case <-time.After(time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond):
		case <-leave:
			req.MemberEpoch = -1
			a.mu.Lock()
			delete(a.running, id)
			a.mu.Unlock()
		}
	}
}

func (a *application) confirm(req *kmsg.StreamsGroupHeartbeatRequest, resp *kmsg.StreamsGroupHeartbeatResponse) {
	warm := zeroOffsets(resp.WarmupTasks)
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks
	req.TaskOffsets, req.TaskEndOffsets = warm, warm
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running[req.MemberID] = load{active: len(zeroOffsets(resp.ActiveTasks)), warmups: len(warm)}
}

func zeroOffsets(list []kmsg.TaskIDs) []kmsg.TaskOffset {
	offsets := []kmsg.TaskOffset{}
	for _, sub := range list {
		for _, p := range sub.Partitions {
			offsets = append(offsets, kmsg.TaskOffset{SubtopologyID: sub.SubtopologyID, Partition: p})
		}
	}
	return offsets
}

func streamsBeat(c *conn, req *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	resp, err := ask[*kmsg.StreamsGroupHeartbeatResponse](c, 1, req)
	if err == nil && resp.ErrorCode != 0 {
		err = fmt.Errorf("heartbeat of %s: error %d", req.MemberID, resp.ErrorCode)
	}
	return resp, err
}

// awaitCoordinator keeps the loading of the coordinator out of the measurement.
func awaitCoordinator() error {
	const groupIDNotFound = 69
	c, err := dial()
	if err != nil {
		return err
	}
	defer c.Close()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		resp, err := ask[*kmsg.StreamsGroupDescribeResponse](c, 0, &kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup}})
		if err != nil || resp.Groups[0].ErrorCode == groupIDNotFound {
			return err
		}
	}
	return errors.New("the coordinator has not loaded after a minute")
}

func streamsJoin(id string) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroup, MemberID: id, ProcessID: &id, RebalanceTimeoutMillis: 300_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none, TaskOffsets: zeroOffsets(none),
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"input"}, RepartitionSinkTopics: []string{"repartition"}},
			{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "repartition"}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "changelog"}}},
		}},
	}
}
