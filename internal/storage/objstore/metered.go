package objstore

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync/atomic"
)

// A Meter is a [Store] that counts the calls to another.
type Meter struct {
	inner    Store
	counters [opCount]struct{ requests, errors, bytes atomic.Int64 }
}

// OpStats are the totals of one operation.
type OpStats struct {
	Op Op
	// Requests counts the calls that have returned. A call may make several requests to a server.
	Requests int64
	// Errors leaves out a missing or existing object, and a call that its caller has canceled.
	Errors int64
	// Bytes is the content that successful calls have read or written.
	Bytes int64
}

// Metered returns a store that passes every call to inner.
func Metered(inner Store) *Meter { return &Meter{inner: inner} }

// Stats returns the totals of every operation, indexed by [Op].
func (m *Meter) Stats() []OpStats {
	stats := make([]OpStats, opCount)
	for op := range opCount {
		c := &m.counters[op]
		stats[op] = OpStats{Op: op, Requests: c.requests.Load(), Errors: c.errors.Load(), Bytes: c.bytes.Load()}
	}
	return stats
}

func (m *Meter) count(op Op, bytes int64, err error) error {
	c := &m.counters[op]
	c.requests.Add(1)
	switch {
	case err == nil:
		c.bytes.Add(bytes)
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) && !errors.Is(err, context.Canceled):
		c.errors.Add(1)
	}
	return err
}

// Put implements [Store].
func (m *Meter) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	return m.count(OpPut, content.Size(), m.inner.Put(ctx, key, content, crc))
}

// Create implements [Store].
func (m *Meter) Create(ctx context.Context, key string, content []byte) error {
	return m.count(OpCreate, int64(len(content)), m.inner.Create(ctx, key, content))
}

// Get implements [Store].
func (m *Meter) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	content, err := m.inner.Get(ctx, key, maxBytes)
	return content, m.count(OpGet, int64(len(content)), err)
}

// GetRange implements [Store].
func (m *Meter) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	return m.count(OpGetRange, int64(len(dst)), m.inner.GetRange(ctx, key, position, dst))
}

// List implements [Store].
func (m *Meter) List(ctx context.Context, prefix string, each func(Object) bool) error {
	return m.count(OpList, 0, m.inner.List(ctx, prefix, each))
}

// Delete implements [Store].
func (m *Meter) Delete(ctx context.Context, keys []string) error {
	return m.count(OpDelete, 0, m.inner.Delete(ctx, keys))
}
