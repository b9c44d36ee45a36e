package bucket

import (
	"bytes"
	"context"
	"errors"
	"io"

	"github.com/moldau/moldau/internal/base/checksum"
	"github.com/moldau/moldau/internal/storage/objstore"
)

// ErrNotCached is the error of a view from [Bucket.Cached] for an object that it would have to download.
var ErrNotCached = errors.New("the object is not in the cache")

// A Bucket reads and writes remote logs in a store. It is safe for concurrent use.
type Bucket struct {
	store  objstore.Store // nil in the view from Cached
	cache  *cache
	cached *Bucket
	places *places // shared by all areas and views

	suspects suspects
}

// New returns a Bucket that keeps up to cacheBytes of manifests, pages and indexes in memory.
func New(store objstore.Store, cacheBytes int64) *Bucket {
	return NewWithOptions(store, Options{CacheBytes: cacheBytes})
}

// Options are what a Bucket needs for backups and for borrowed segments.
type Options struct {
	CacheBytes int64
	// Key opens the area Secrets, and may be nil.
	Key *objstore.Key
	// Open returns the store of another URL without I/O, and may be nil. It is called once for each.
	Open func(url string) (objstore.Store, error)
}

// NewWithOptions returns the area Tiered of a store.
func NewWithOptions(store objstore.Store, o Options) *Bucket {
	p := &places{root: store, options: o, cache: newCache(o.CacheBytes)}
	return p.in(Tiered)
}

// Cached returns a view that never blocks. Only Manifest, Segments, SegmentsSince and Index may be
// called on it, and they fail with ErrNotCached where they would make a request.
func (b *Bucket) Cached() *Bucket { return b.cached }

// load returns the decoded object with a key. If it is not cached, fetch downloads it, and decode
// checks it.
func load[T any](b *Bucket, key string, fetch func() ([]byte, error), decode func([]byte) (*T, error)) (*T, error) {
	if value, ok := b.cache.get(key).(*T); ok {
		return value, nil
	}
	if b.store == nil {
		return nil, ErrNotCached
	}
	encoded, err := fetch()
	if err != nil {
		return nil, err
	}
	value, err := decode(encoded)
	if err != nil {
		return nil, err
	}
	b.cache.add(key, value, int64(len(encoded)))
	return value, nil
}

// putDocument writes and caches a manifest or a page.
func (b *Bucket) putDocument(ctx context.Context, key, kind string, content any) error {
	encoded := encodeDocument(kind, content)
	section := io.NewSectionReader(bytes.NewReader(encoded), 0, int64(len(encoded)))
	if err := b.store.Put(ctx, key, section, checksum.Of(encoded)); err != nil {
		return err
	}
	b.cache.add(key, content, int64(len(encoded)))
	return nil
}

// getDocument downloads and decodes an object without caching it.
func (b *Bucket) getDocument(ctx context.Context, key, kind string, content any) error {
	encoded, err := b.store.Get(ctx, key, documentBytesMax)
	if err != nil {
		return err
	}
	return decodeDocument(key, kind, encoded, content)
}

// Delete removes objects.
func (b *Bucket) Delete(ctx context.Context, keys []string) error {
	for _, key := range keys {
		b.cache.remove(key)
	}
	return b.store.Delete(ctx, keys)
}
