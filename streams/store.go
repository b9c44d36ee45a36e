package streams

import (
	"strings"
	"time"

	"github.com/moldau/moldau/streams/internal/topology"
)

// StoreOption configures the store of a step. By default a store is on disk, with its changelog
// in the topic APP-name-changelog.
type StoreOption func(*storeConfig)

type storeConfig struct {
	inMemory    bool
	everyUpdate bool
	ttl         time.Duration
	hasTTL      bool
	history     time.Duration
	versioned   bool
}

// InMemory keeps the whole store on the heap, outside of the memory budget. It is read from its
// changelog at every start.
func InMemory() StoreOption { return func(c *storeConfig) { c.inMemory = true } }

// EveryUpdate makes a table emit each update at once. By default it coalesces them, and emits only
// the last update of each key at each commit.
func EveryUpdate() StoreOption { return func(c *storeConfig) { c.everyUpdate = true } }

// TTL deletes a key when it has not been updated for d, and a table emits its tombstone. It counts
// in stream time, the highest event time that the task has seen, so reading old data again gives
// the same results. It applies to tables and key-value stores, but not to global tables or windows.
// Behind a repartition topic, a row has expired for each record that is d later, and is deleted
// once the slowest partition upstream has passed that time.
func TTL(d time.Duration) StoreOption {
	return func(c *storeConfig) { c.ttl, c.hasTTL = d, true }
}

func newStoreConfig(opts []StoreOption) storeConfig {
	var c storeConfig
	for _, opt := range opts {
		opt(&c)
	}
	return c
}

// check fails the node if the options cannot work. allowTTL says whether its store supports one.
func (c storeConfig) check(b *Builder, node string, allowTTL bool) {
	switch {
	case c.versioned:
		b.graph().Fail(node, "its store cannot be versioned; only a table without windows can, unless it is global")
	case c.hasTTL && !allowTTL:
		b.graph().Fail(node, "its store cannot have a TTL")
	case c.hasTTL && c.ttl < time.Millisecond:
		b.graph().Fail(node, "the TTL is %v; it must be at least 1ms", c.ttl)
	}
}

// store describes a store. layout is its kind, followed by whatever else decides what its bytes mean.
func (c storeConfig) store(name string, query any, layout ...string) *topology.Store {
	if c.hasTTL {
		// Keys that were written without a TTL have no timer.
		layout = append(layout, "with TTL")
	}
	if c.versioned {
		layout = append(layout, "versioned")
	}
	return &topology.Store{Name: name, Layout: strings.Join(layout, ", "), InMemory: c.inMemory, TTL: c.ttl, Query: query}
}

func formatOf(serde any) string {
	if known, ok := serde.(interface{ format() string }); ok {
		return known.format()
	}
	return "a custom serde"
}
