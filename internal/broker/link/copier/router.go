package copier

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	// routeInterval is how often the source's leaders are read without a reason.
	routeInterval = 30 * time.Second
	// The pause between two reads doubles while something cannot be routed.
	routePauseMin = 100 * time.Millisecond
	routePauseMax = time.Second
)

// A route is where a partition is fetched from. The zero route is none.
type route struct {
	lane        *lane
	sourceEpoch int32
	sourceID    [16]byte // as the source has it now, even if it had none when the topic was linked
}

func (c *Copier) wakeRouter() {
	select {
	case c.reroute <- struct{}{}:
	default:
	}
}

func (c *Copier) runRouter() {
	pause := routePauseMin
	for {
		select {
		case <-c.reroute:
		case <-time.After(routeInterval):
		case <-c.ctx.Done():
			return
		}
		if c.route() {
			pause = routePauseMin
		} else {
			pause = min(2*pause, routePauseMax)
			c.wakeRouter()
		}
		kclient.Sleep(c.ctx, pause)
	}
}

// route gives each active part to the lane of its leader, and reports whether all have one.
func (c *Copier) route() (complete bool) {
	parts := c.activeParts()
	topics, err := c.locate(parts)
	byLane := make(map[*lane][]*part)
	complete = err == nil
	// One broken broker can fail the request, and must not hold up what the others lead. Lanes report their own failures.
	keepRoutes := err != nil && !errors.Is(err, pair.ErrOtherCluster)
	for _, p := range parts {
		if l := p.runningLane(); l != nil && keepRoutes {
			byLane[l] = append(byLane[l], p)
			continue
		}
		to, problem := route{}, err
		if err == nil {
			to, problem = c.routeOf(p, topics[p.sourceName])
		}
		p.setRoute(to)
		if problem != nil {
			c.fail(p, problem)
			complete = false
			continue
		}
		byLane[to.lane] = append(byLane[to.lane], p)
	}
	for id, l := range c.lanes {
		if len(byLane[l]) == 0 {
			l.cancel()
			delete(c.lanes, id)
			continue
		}
		l.assign(byLane[l])
	}
	c.lanesOpen.Store(int64(len(c.lanes)))
	return complete
}

func (c *Copier) locate(parts []*part) (map[string]*pair.SourceTopic, error) {
	byName := make(map[string]*pair.SourceTopic)
	for _, p := range parts {
		byName[p.sourceName] = nil
	}
	if len(byName) == 0 {
		return nil, nil
	}
	_, topics, err := c.pair.Locate(c.ctx, slices.Collect(maps.Keys(byName)))
	for i := range topics {
		byName[topics[i].Name] = &topics[i]
	}
	return byName, err
}

func (c *Copier) routeOf(p *part, t *pair.SourceTopic) (route, error) {
	number := int(p.key.Partition)
	switch {
	case t == nil:
		return route{}, fmt.Errorf("the source says nothing about topic %q", p.sourceName)
	case t.Err != nil:
		return route{}, t.Err
	case !p.sourceID.IsZero() && !t.ID.IsZero() && t.ID != p.sourceID:
		return route{}, suspect("the topic was deleted on the source and created again")
	case number >= len(t.Partitions):
		return route{}, fmt.Errorf("the source's topic has only %d partitions", len(t.Partitions))
	case t.Partitions[number].Leader < 0:
		return route{}, fmt.Errorf("partition %d has no leader on the source", number)
	}
	// Consecutive partitions of a leader would often fall on the same connection without the hash.
	spread := (binary.BigEndian.Uint32(p.key.Topic[:]) + uint32(number)) * 2654435761 >> 16
	l, err := c.lane(laneID{broker: t.Partitions[number].Leader, index: int(spread) % len(c.clients)})
	return route{lane: l, sourceEpoch: t.Partitions[number].LeaderEpoch, sourceID: t.ID}, err
}

// lane returns a running lane.
func (c *Copier) lane(id laneID) (*lane, error) {
	if l := c.lanes[id]; l != nil {
		return l, nil
	}
	if c.clients[id.index] == nil {
		client, err := c.pair.NewSourceClient()
		if err != nil {
			return nil, err
		}
		c.clients[id.index] = client
	}
	l := &lane{copier: c, broker: id.broker, client: c.clients[id.index], wake: make(chan struct{}, 1), size: fetchBytesMin}
	l.ctx, l.cancel = context.WithCancel(c.ctx)
	c.lanes[id] = l
	c.running.Go(l.run)
	return l, nil
}
