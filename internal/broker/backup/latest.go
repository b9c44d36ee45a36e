package backup

import (
	"context"
	"fmt"
	"sync"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/storage/bucket"
)

// A previous is what the next point needs of the latest one. It is never modified.
type previous struct {
	id      bucket.PointID
	keyID   string
	entries map[bucket.Partition]entry
}

// pointCache spares a broker from reading the latest point more than once.
type pointCache struct {
	cfg *Config

	mu     sync.Mutex
	latest *previous
}

// get returns the latest point. It has no entries if there is none, or if its object is lost.
func (c *pointCache) get(ctx context.Context, state metadata.Backup) (*previous, error) {
	id := pointID(state.Latest)
	if !state.HasPoints() {
		return &previous{id: id}, nil
	}
	c.mu.Lock()
	known := c.latest
	c.mu.Unlock()
	if known != nil && known.id == id {
		return known, nil
	}
	p, err := confirmLoss(func() (*bucket.Point, error) { return c.cfg.Bucket.Point(ctx, id) })
	if bucket.IsLost(err) {
		c.cfg.Logger.Error("the latest restore point is lost from the bucket; uploading everything again; check the bucket's lifecycle rules",
			"point", id.Number, "cause", err)
		return c.set(&bucket.Point{PointID: id}), nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading restore point %d: %w", id.Number, err)
	}
	return c.set(p), nil
}

func (c *pointCache) set(p *bucket.Point) *previous {
	latest := &previous{id: p.PointID, keyID: p.KeyID, entries: map[bucket.Partition]entry{}}
	for _, t := range p.Topics {
		for i, state := range t.Partitions {
			key := bucket.Partition{Topic: t.ID, Number: int32(i)}
			latest.entries[key] = entry{Key: key, Omitted: t.Omitted, State: state}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.latest = latest
	return latest
}

// lossReads is how often an object is read before it counts as lost. Damage may have happened in
// transit, and a loss costs a new upload.
const lossReads = 3

func confirmLoss[T any](read func() (T, error)) (value T, err error) {
	for range lossReads {
		if value, err = read(); !bucket.IsLost(err) {
			break
		}
	}
	return value, err
}
