package filesink

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/filesink/layout"
	"github.com/moldau/moldau/internal/connect/format"
)

// memory is the content of a store.
type memory struct {
	sync.Mutex
	files map[string][]byte
	moves bool // Publish renames, as on HDFS
}

func newMemory() *memory { return &memory{files: map[string][]byte{}} }

// A client is a Store in memory. around, if not nil, decides when and whether a request has its effect.
type client struct {
	*memory
	around func(effect func() error) error
}

func (c client) do(ctx context.Context, effect func() error) error {
	locked := func() error { c.Lock(); defer c.Unlock(); return effect() }
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case c.around != nil:
		return c.around(locked)
	}
	return locked()
}

func (c client) Upload(ctx context.Context, name string, content *io.SectionReader) error {
	b, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	return c.do(ctx, func() error { c.files[name] = b; return nil })
}

func (c client) Publish(ctx context.Context, from, to string) error {
	return c.do(ctx, func() error {
		if b, ok := c.files[from]; ok {
			if c.files[to] = b; c.moves {
				delete(c.files, from)
			}
		}
		return nil
	})
}

func (c client) Create(ctx context.Context, name string, content []byte) error {
	return c.do(ctx, func() error {
		if c.files[name] != nil {
			return fs.ErrExist
		}
		c.files[name] = content
		return nil
	})
}

func (c client) Read(ctx context.Context, name string) (content []byte, err error) {
	err = c.do(ctx, func() error {
		if content = c.files[name]; content == nil {
			return fs.ErrNotExist
		}
		return nil
	})
	return content, err
}

func (c client) List(ctx context.Context, dir string) (names []string, err error) {
	err = c.do(ctx, func() error {
		for _, name := range slices.Sorted(maps.Keys(c.files)) {
			if rest, ok := strings.CutPrefix(name, dir+"/"); ok {
				first, _, _ := strings.Cut(rest, "/")
				names = append(names, first)
			}
		}
		return nil
	})
	return slices.Compact(names), err
}

func (c client) Exists(ctx context.Context, name string) (exists bool, err error) {
	err = c.do(ctx, func() error { _, exists = c.files[name]; return nil })
	return exists, err
}

func (c client) Remove(ctx context.Context, name string) error {
	return c.do(ctx, func() error { delete(c.files, name); return nil })
}

func (client) Close() error { return nil }

// names returns the paths in the state directory, or those outside it.
func (m *memory) names(state bool) []string {
	m.Lock()
	defer m.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.files)), func(name string) bool { return strings.Contains(name, layout.StateDir) != state })
}

func (m *memory) values(name string) (values []connect.Data, _ error) {
	m.Lock()
	defer m.Unlock()
	r, err := format.OfName(name).Open(io.NewSectionReader(bytes.NewReader(m.files[name]), 0, int64(len(m.files[name]))))
	for err == nil {
		var d connect.Data
		if d, err = r.Read(); err == nil {
			values = append(values, d)
		}
	}
	if err != io.EOF {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return values, nil
}

// items returns the field "item" of all published records, in ascending order.
func (m *memory) items() (items []int, _ error) {
	for _, name := range m.names(false) {
		values, err := m.values(name)
		if err != nil {
			return nil, err
		}
		for _, d := range values {
			if s, ok := d.Value.(*connect.Struct); ok {
				d.Value = map[string]any{"item": s.Get("item")}
			}
			items = append(items, int(d.Value.(map[string]any)["item"].(int64)))
		}
	}
	slices.Sort(items)
	return items, nil
}
