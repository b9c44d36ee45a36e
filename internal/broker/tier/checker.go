package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/bucket"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/objstore"
)

const (
	// checksMax is the number of partitions that are checked at a time.
	checksMax = 16
	// seenFor is how long an object counts as present after it was seen.
	seenFor = 5 * time.Second
	// recheckDelay is the time between a check that has failed and the next.
	recheckDelay = 5 * time.Second
	// checkPatience is how long the bucket may be silent before it counts as unreachable.
	checkPatience = 2 * time.Second
	// pruneInterval is how long a check is remembered after its log has last asked.
	pruneInterval = time.Minute
)

// CheckerConfig connects a Checker to its broker. Its functions must not block.
type CheckerConfig struct {
	Bucket *bucket.Bucket
	Image  func() *metadata.Image
	// OnLoss is called after each check that has found an object lost.
	OnLoss func(bucket.Partition)
	Logger *slog.Logger
}

// A Checker looks for the objects of the segments that this broker's logs are about to delete, on
// leaders and followers alike. It is safe for concurrent use.
type Checker struct {
	cfg     CheckerConfig
	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	slots   chan struct{} // has a token for each check that makes requests
	running sync.WaitGroup

	mu struct {
		sync.Mutex // leaf
		checks     map[bucket.Partition]*check
		responded  time.Time // when any check last saw an object
		pruned     time.Time
	}
}

// check is what is known of one partition's objects. Its fields are guarded by Checker.mu.
type check struct {
	askedAt   time.Time
	wanted    ids.Offset // where the running check stops
	startedAt time.Time  // of the running check, or zero

	// The objects of [from, end) were seen, the last of them at seenAt.
	from, end ids.Offset
	seenAt    time.Time

	err     error // of the last check. Only a success replaces a loss.
	retryAt time.Time
}

// NewChecker returns a Checker, which has goroutines only while checks are under way.
func NewChecker(cfg CheckerConfig) *Checker {
	c := &Checker{cfg: cfg, slots: make(chan struct{}, checksMax)}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.checks = map[bucket.Partition]*check{}
	return c
}

// Stop cancels the checks, and waits for them.
func (c *Checker) Stop() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.running.Wait()
}

// Presence implements log.StoreConfig.CheckUploaded.
func (c *Checker) Presence(l *log.Log, from, end ids.Offset) log.Presence {
	key := bucket.Partition{Topic: l.TopicID(), Number: l.TopicPartition().Partition}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pruneLocked(now)
	k := c.mu.checks[key]
	if k == nil {
		k = &check{}
		c.mu.checks[key] = k
	}
	k.askedAt = now
	if k.err == nil && k.from <= from && end <= k.end && now.Sub(k.seenAt) < seenFor {
		return log.Present
	}
	k.wanted = max(k.wanted, end)
	if k.startedAt.IsZero() && !now.Before(k.retryAt) && c.ctx.Err() == nil {
		k.startedAt = now
		k.wanted = end
		c.running.Go(func() { c.run(key, k, l, from) })
	}
	silent := now.Sub(k.startedAt) > checkPatience && now.Sub(c.mu.responded) > checkPatience
	switch {
	case isUnreadable(k.err):
		return log.Lost
	case k.err != nil || silent:
		return log.Unreachable
	}
	return log.Unchecked
}

func isUnreadable(err error) bool { return bucket.IsLost(err) || errors.Is(err, objstore.ErrArchived) }

// pruneLocked forgets the partitions that no log has asked for lately, unless they have a loss.
func (c *Checker) pruneLocked(now time.Time) {
	if now.Sub(c.mu.pruned) < pruneInterval {
		return
	}
	c.mu.pruned = now
	maps.DeleteFunc(c.mu.checks, func(_ bucket.Partition, k *check) bool {
		return k.startedAt.IsZero() && now.Sub(k.askedAt) > pruneInterval && !isUnreadable(k.err)
	})
}

// run is the goroutine of one check.
func (c *Checker) run(key bucket.Partition, k *check, l *log.Log, from ids.Offset) {
	c.slots <- struct{}{}
	err := c.look(key, k, from)
	<-c.slots
	c.mu.Lock()
	known := isUnreadable(k.err)
	k.startedAt = time.Time{}
	if !known || err == nil || isUnreadable(err) {
		k.err = err
	}
	if err != nil {
		k.retryAt = time.Now().Add(recheckDelay)
	}
	c.mu.Unlock()
	if !isUnreadable(err) {
		return
	}
	c.cfg.OnLoss(key)
	if !known {
		c.cfg.Logger.Error("keeping local segments, because the bucket has lost their records",
			"partition", l.TopicPartition().String(), "cause", err)
	}
}

// look checks the objects from an offset on, and publishes its progress.
func (c *Checker) look(key bucket.Partition, k *check, from ids.Offset) error {
	r, _ := c.cfg.Image().RemoteLog(key.Topic, key.Number)
	if max(from, r.Start) >= r.ServedEnd() {
		return nil // the log has yet to learn of this
	}
	m, err := c.cfg.Bucket.Manifest(c.ctx, key, bucket.ObjectID(r.Manifest))
	if err != nil {
		return err
	}
	c.mu.Lock()
	end := k.wanted
	c.mu.Unlock()
	return c.cfg.Bucket.CheckPresent(c.ctx, m, max(from, r.Start), end, func(seen ids.Offset) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.responded = time.Now()
		if from != k.from || seen >= k.end || time.Since(k.seenAt) >= seenFor {
			k.from = from
			k.end = seen
			k.seenAt = c.mu.responded
		}
	})
}

// Problem returns why this broker keeps segments of a partition that are due for deletion, or nil.
func (c *Checker) Problem(topic ids.TopicID, number int32) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.mu.checks[bucket.Partition{Topic: topic, Number: number}]
	switch {
	case k == nil || k.err == nil || time.Since(k.askedAt) > recheckDelay:
		return nil
	case isUnreadable(k.err):
		return fmt.Errorf("the replica keeps its uploaded segments, which may be the last copy: %w; "+
			"restore the object, or make this replica the leader, and check the bucket's lifecycle rules", k.err)
	}
	return fmt.Errorf("the replica keeps its uploaded segments until it has seen their objects: %w", k.err)
}
