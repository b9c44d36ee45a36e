package serde

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// cacheBytesMax bounds the schema text behind a cache's entries. Each entry counts as at least
	// entryBytesMin, which also bounds how many failures data with random ids can leave behind.
	cacheBytesMax = 32 << 20
	entryBytesMin = 1 << 10
	// A failure is remembered briefly, so that a run of records does not cause a request each.
	failureTTL     = 5 * time.Second
	unavailableTTL = time.Second
	// loadTimeout bounds a load whose client has no timeout of its own.
	loadTimeout = time.Minute
)

// A cache holds values that never change once they exist. Concurrent loads of a key share one call.
// The zero value is empty.
type cache[K comparable, V any] struct {
	mu      sync.RWMutex
	entries map[K]*entry[V]
	loads   map[K]*load[V]
	bytes   int
}

type entry[V any] struct {
	value  V
	err    error
	expiry time.Time // of err
	size   int
}

type load[V any] struct {
	done  chan struct{} // closed when value and err are set
	value V
	err   error
}

func (c *cache[K, V]) lookup(key K) *entry[V] {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if e := c.entries[key]; e != nil && (e.err == nil || time.Now().Before(e.expiry)) {
		return e
	}
	return nil
}

// peek returns a cached value, and ignores a cached failure.
func (c *cache[K, V]) peek(key K) (value V, ok bool) {
	if e := c.lookup(key); e != nil && e.err == nil {
		return e.value, true
	}
	return value, false
}

// get returns the cached result for key, or that of fetch, which also returns the value's size.
func (c *cache[K, V]) get(ctx context.Context, key K, fetch func(context.Context, K) (V, int, error)) (V, error) {
	if e := c.lookup(key); e != nil {
		return e.value, e.err
	}
	l := c.start(ctx, key, fetch)
	select {
	case <-l.done:
		return l.value, l.err
	case <-ctx.Done():
		var none V
		return none, fmt.Errorf("%w: %w", ErrUnavailable, ctx.Err()) // so that no record is blamed
	}
}

// start returns the load of key. It goes on if the caller gives up, because others may wait for it.
func (c *cache[K, V]) start(ctx context.Context, key K, fetch func(context.Context, K) (V, int, error)) *load[V] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if l := c.loads[key]; l != nil {
		return l
	}
	l := &load[V]{done: make(chan struct{})}
	if e := c.entries[key]; e != nil && e.err == nil { // a load has ended since the caller looked
		l.value = e.value
		close(l.done)
		return l
	}
	if c.loads == nil {
		c.loads = map[K]*load[V]{}
	}
	c.loads[key] = l
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTimeout)
		defer cancel()
		var size int
		l.value, size, l.err = fetch(ctx, key)
		c.put(key, l.value, size, l.err)
		c.mu.Lock()
		delete(c.loads, key)
		c.mu.Unlock()
		close(l.done)
	}()
	return l
}

func (c *cache[K, V]) put(key K, value V, size int, err error) {
	e := &entry[V]{value: value, err: err, size: max(size, entryBytesMin), expiry: time.Now().Add(failureTTL)}
	if errors.Is(err, ErrUnavailable) {
		e.expiry = time.Now().Add(unavailableTTL)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[K]*entry[V]{}
	}
	if old := c.entries[key]; old != nil {
		if old.err == nil && err != nil {
			return // a slow load must not hide a value that has arrived since
		}
		c.removeLocked(key)
	}
	if c.bytes+e.size > cacheBytesMax {
		c.evictLocked()
	}
	c.entries[key] = e
	c.bytes += e.size
}

// evictLocked drops all failures, and then random values until a quarter of the cache is free.
func (c *cache[K, V]) evictLocked() {
	for key, e := range c.entries {
		if e.err != nil {
			c.removeLocked(key)
		}
	}
	for key := range c.entries {
		if c.bytes <= cacheBytesMax/4*3 {
			return
		}
		c.removeLocked(key)
	}
}

func (c *cache[K, V]) remove(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries[key] != nil {
		c.removeLocked(key)
	}
}

func (c *cache[K, V]) removeLocked(key K) {
	c.bytes -= c.entries[key].size
	delete(c.entries, key)
}
