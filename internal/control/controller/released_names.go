package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// releasePoll is how often a creation that waits for a name is decided again.
const releasePoll = 5 * time.Millisecond

// A deletedTopic keeps its name until its leaders know of the deletion. Producers address topics by
// name, so a leader that is behind would acknowledge writes that are meant for the new topic, and
// delete them with the old one. A leader that is silent for a session is not waited for: it cannot be
// told from a dead one, whose topics must be replaceable.
type deletedTopic struct {
	offset  ids.Offset // of the deletion
	at      time.Time  // when this node applied it
	leaders []ids.NodeID
}

// noteDeleted remembers the topics that the entry at an offset has deleted. Every voter does, since
// it may lead before their names are released.
func (c *Core) noteDeleted(topics []*metadata.Topic, offset ids.Offset, now time.Time) {
	if len(topics) == 0 {
		return
	}
	maps.DeleteFunc(c.deleted, func(_ string, d deletedTopic) bool { return now.Sub(d.at) >= c.config.SessionTimeout })
	for _, t := range topics {
		d := deletedTopic{offset: offset, at: now}
		for i := range t.Partitions {
			if leader := t.Partitions[i].Leader; leader != ids.NoNode && !slices.Contains(d.leaders, leader) {
				d.leaders = append(d.leaders, leader)
			}
		}
		c.deleted[t.Name] = d
	}
}

// checkReleased refuses a name under which a broker may still serve a deleted topic.
func (c *Core) checkReleased(name string, now time.Time) *Refusal {
	if _, exists := c.pending.Topic(name); exists {
		return nil
	}
	if _, existed := c.committed.Topic(name); existed {
		return refuse(kerr.RequestTimedOut, "topic %q is being deleted; try again", name)
	}
	d, ok := c.deleted[name]
	if !ok || now.Sub(d.at) >= c.config.SessionTimeout {
		return nil
	}
	for _, id := range d.leaders {
		if b, registered := c.pending.Broker(id); !registered || b.Fenced {
			continue
		}
		if s := c.sessions[id]; s == nil || s.offset < d.offset {
			return refuse(kerr.RequestTimedOut, "broker %d has not yet learned that topic %q was deleted; try again", id, name)
		}
	}
	return nil
}

// decideCreation creates topics once their names are released, which takes at most a session.
func decideCreation(ctx context.Context, c *Controller, caller Caller, req *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, *Refusal) {
	for {
		var taken *Refusal
		decide := func(core *Core, req *kmsg.CreateTopicsRequest) (*kmsg.CreateTopicsResponse, []metadata.Record) {
			now := time.Now()
			for i := range req.Topics {
				if taken = core.checkReleased(req.Topics[i].Topic, now); taken != nil {
					return CreateTopicsRefused(req, taken), nil
				}
			}
			return core.CreateTopics(req)
		}
		resp, refusal := inLoopWithQuota(decide, 6)(ctx, c, caller, req)
		if refusal != nil || taken == nil {
			return resp, refusal
		}
		select {
		case <-ctx.Done():
			return nil, taken
		case <-time.After(releasePoll):
		}
	}
}
