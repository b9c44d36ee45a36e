package bucket

import (
	"container/list"
	"sync"
)

// cache holds decoded objects by key, and evicts the least recently used. An object counts with its
// encoded size, which exceeds its size in memory. The newest one stays even if it is too large.
type cache struct {
	bytesMax int64

	mu    sync.Mutex // leaf
	bytes int64
	order list.List // of *cacheEntry, most recently used first
	byKey map[string]*list.Element
}

type cacheEntry struct {
	key   string
	value any
	bytes int64
}

func newCache(bytesMax int64) *cache {
	return &cache{bytesMax: bytesMax, byKey: map[string]*list.Element{}}
}

// get returns nil if the key is not cached.
func (c *cache) get(key string) any {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byKey[key]
	if e == nil {
		return nil
	}
	c.order.MoveToFront(e)
	return e.Value.(*cacheEntry).value
}

func (c *cache) add(key string, value any, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
	c.byKey[key] = c.order.PushFront(&cacheEntry{key: key, value: value, bytes: bytes})
	c.bytes += bytes
	for c.bytes > c.bytesMax && c.order.Len() > 1 {
		c.removeLocked(c.order.Back().Value.(*cacheEntry).key)
	}
}

func (c *cache) remove(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(key)
}

func (c *cache) removeLocked(key string) {
	if e := c.byKey[key]; e != nil {
		c.bytes -= c.order.Remove(e).(*cacheEntry).bytes
		delete(c.byKey, key)
	}
}
