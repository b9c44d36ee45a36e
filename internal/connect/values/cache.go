package values

// A Cache is a map that is emptied when it is full, which is enough because a stream has few schemas
// at a time. The zero value has the default limits. It is not safe for concurrent use.
type Cache[K comparable, V any] struct {
	// MaxEntries is 1000 if it is zero.
	MaxEntries int

	entries map[K]V
	size    int
}

// maxCacheSize bounds the sum of the entries' sizes, so that large schemas cannot fill the memory.
const maxCacheSize = 4 << 20

// Get returns the value for a key.
func (c *Cache[K, V]) Get(key K) (V, bool) {
	v, ok := c.entries[key]
	return v, ok
}

// Put adds a value whose size is about the given number of bytes.
func (c *Cache[K, V]) Put(key K, value V, size int) {
	limit := c.MaxEntries
	if limit == 0 {
		limit = 1000
	}
	if c.entries == nil || len(c.entries) >= limit || c.size+size > maxCacheSize {
		c.entries, c.size = map[K]V{}, 0
	}
	c.entries[key] = value
	c.size += size
}
