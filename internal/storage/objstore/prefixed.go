package objstore

import (
	"context"
	"io"
	"strings"
)

// Prefixed returns the objects of a store below a prefix, which ends with a slash.
func Prefixed(store Store, prefix string) Store { return prefixed{store: store, prefix: prefix} }

type prefixed struct {
	store  Store
	prefix string
}

func (p prefixed) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	return p.store.Put(ctx, p.prefix+key, content, crc)
}

func (p prefixed) Create(ctx context.Context, key string, content []byte) error {
	return p.store.Create(ctx, p.prefix+key, content)
}

func (p prefixed) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	return p.store.Get(ctx, p.prefix+key, maxBytes)
}

func (p prefixed) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	return p.store.GetRange(ctx, p.prefix+key, position, dst)
}

func (p prefixed) List(ctx context.Context, prefix string, each func(Object) bool) error {
	return p.store.List(ctx, p.prefix+prefix, func(o Object) bool {
		o.Key = strings.TrimPrefix(o.Key, p.prefix)
		return each(o)
	})
}

func (p prefixed) Delete(ctx context.Context, keys []string) error {
	whole := make([]string, len(keys))
	for i, key := range keys {
		whole[i] = p.prefix + key
	}
	return p.store.Delete(ctx, whole)
}
