package copier

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/throttle"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Config is what a Copier needs of its broker.
type Config struct {
	Pair      *pair.Pair
	Partition func(ids.TopicID, int32) (*partition.Partition, error)
	Remote    partition.RemoteAccess
}

// Key names a partition of this cluster.
type Key struct {
	Topic     ids.TopicID `json:"topic"`
	Partition int32       `json:"partition"`
}

// Copier copies the partitions of one link on one broker. It is safe for concurrent use.
type Copier struct {
	cfg     Config
	pair    *pair.Pair
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	reroute chan struct{} // has a token if the router is to run soon

	limiter *throttle.Limiter
	// brokers counts those that copy for the link, and share its throttle. lanesOpen share fetchMemory.
	brokers, lanesOpen atomic.Int64
	bytes              atomic.Int64 // appended

	// These belong to the router.
	lanes   map[laneID]*lane
	clients []*kgo.Client // by laneID.index; nil until used

	mu struct {
		sync.Mutex
		parts map[Key]*part // the read-only partitions that this broker leads
	}
}

// Start returns a copier without partitions.
func Start(cfg Config) *Copier {
	c := &Copier{
		cfg:     cfg,
		pair:    cfg.Pair,
		reroute: make(chan struct{}, 1),
		lanes:   make(map[laneID]*lane),
		clients: make([]*kgo.Client, cfg.Pair.Spec.Connections),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.limiter = throttle.NewLimiter(c.rate)
	c.running.Go(c.runRouter)
	c.running.Go(c.followStarts)
	return c
}

// Stop returns once nothing is appended any more.
func (c *Copier) Stop() {
	c.cancel()
	c.running.Wait()
	for _, client := range c.clients {
		if client != nil {
			client.Close()
		}
	}
}

func (c *Copier) rate() int64 {
	if c.pair.Spec.BytesPerSecond == 0 {
		return -1
	}
	return max(1, c.pair.Spec.BytesPerSecond/max(1, c.brokers.Load()))
}

// Follow makes the copier's partitions those that the metadata gives it. With paused it fetches none.
func (c *Copier) Follow(paused bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	parts := make(map[Key]*part, len(c.mu.parts))
	leaders := make(map[ids.NodeID]bool)
	changed := false
	for t := range c.pair.Topics() {
		if !t.Link.ReadOnly() {
			continue
		}
		copies := t.Link.State.Copies() && !paused
		for i := range t.Partitions {
			state := t.Partitions[i]
			if copies {
				leaders[state.Leader] = true
			}
			if state.Leader != c.pair.Node {
				continue
			}
			key := Key{Topic: t.ID, Partition: int32(i)}
			if p := c.partLocked(key, t, state.LeaderEpoch); p != nil {
				parts[key] = p
				changed = p.active.Swap(copies) != copies || changed
			}
		}
	}
	for key, old := range c.mu.parts {
		if parts[key] != old {
			changed = old.active.Swap(false) || changed
		}
	}
	c.mu.parts = parts
	delete(leaders, ids.NoNode)
	c.brokers.Store(int64(len(leaders)))
	if changed {
		c.wakeRouter()
	}
}

// partLocked returns the part for a partition that this broker leads, or nil if its replica is not open.
func (c *Copier) partLocked(key Key, t *metadata.Topic, epoch ids.LeaderEpoch) *part {
	replica, err := c.cfg.Partition(key.Topic, key.Partition)
	if err != nil {
		return nil
	}
	old := c.mu.parts[key]
	if old != nil && old.replica == replica && old.epoch == epoch {
		return old
	}
	return newPart(key, t.Link, replica, epoch)
}

func (c *Copier) activeParts() []*part {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(c.mu.parts)), func(p *part) bool { return !p.active.Load() })
}

// Observe returns what the copier has seen of a partition's source.
func (c *Copier) Observe(key Key) Observation {
	c.mu.Lock()
	p := c.mu.parts[key]
	c.mu.Unlock()
	if p == nil {
		return Unobserved()
	}
	return p.observe()
}

// Limiter returns this broker's share of the link's throttle, for whatever else reads the source's records.
func (c *Copier) Limiter() *throttle.Limiter { return c.limiter }

// Bytes returns how many bytes have been appended.
func (c *Copier) Bytes() int64 { return c.bytes.Load() }
