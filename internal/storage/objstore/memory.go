package objstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/moldau/moldau/internal/base/checksum"
)

// Memory is a [Store] for tests and the simulator. It never blocks and uses no clock.
type Memory struct {
	mu      sync.Mutex
	objects map[string]memoryObject
}

type memoryObject struct {
	content  []byte // never modified
	archived bool
}

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{objects: map[string]memoryObject{}} }

// Put implements [Store]. Unlike a real store, it rejects other content under a key that is in use.
func (m *Memory) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	data, err := readAll(content)
	if err == nil {
		err = checkCRC(checksum.Of(data), crc)
	}
	if err == nil {
		err = m.write(ctx, key, data, true)
	}
	return failed("writing", key, err)
}

// Create implements [Store].
func (m *Memory) Create(ctx context.Context, key string, content []byte) error {
	return failed("writing", key, m.write(ctx, key, bytes.Clone(content), false))
}

func (m *Memory) write(ctx context.Context, key string, content []byte, mayRepeat bool) error {
	if err := admit(ctx, key); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	old, exists := m.objects[key]
	if exists && !(mayRepeat && bytes.Equal(old.content, content)) {
		return fs.ErrExist
	}
	m.objects[key] = memoryObject{content: content}
	return nil
}

// Get implements [Store].
func (m *Memory) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	content, err := m.read(ctx, key)
	if err == nil {
		err = checkSize(int64(len(content)), maxBytes)
	}
	if err != nil {
		return nil, failed("reading", key, err)
	}
	return bytes.Clone(content), nil
}

// GetRange implements [Store].
func (m *Memory) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	content, err := m.read(ctx, key)
	if err == nil {
		err = checkRange(int64(len(content)), position, len(dst))
	}
	if err != nil {
		return failed("reading", key, err)
	}
	copy(dst, content[position:])
	return nil
}

func (m *Memory) read(ctx context.Context, key string) ([]byte, error) {
	if err := admit(ctx, key); err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	object, exists := m.objects[key]
	switch {
	case !exists:
		return nil, fs.ErrNotExist
	case object.archived:
		return nil, ErrArchived
	}
	return object.content, nil
}

// List implements [Store].
func (m *Memory) List(ctx context.Context, prefix string, each func(Object) bool) error {
	if err := checkPrefix(prefix); err != nil {
		return err
	}
	for _, object := range m.Objects(prefix) {
		if ctx.Err() != nil {
			break
		}
		if !each(object) {
			return nil
		}
	}
	return failed("listing", prefix, ctx.Err())
}

// Delete implements [Store].
func (m *Memory) Delete(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := admit(ctx, key); err != nil {
			return failed("deleting", key, err)
		}
		m.Remove(key)
	}
	return nil
}

// Objects returns the objects whose keys begin with any string, in the order of their keys.
func (m *Memory) Objects(prefix string) []Object {
	m.mu.Lock()
	defer m.mu.Unlock()
	var objects []Object
	for key, object := range m.objects {
		if strings.HasPrefix(key, prefix) {
			objects = append(objects, Object{Key: key, Size: int64(len(object.content)), Archived: object.archived})
		}
	}
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Key, b.Key) })
	return objects
}

// Content returns a copy of an object, even an archived one, or nil if there is none.
func (m *Memory) Content(key string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return bytes.Clone(m.objects[key].content)
}

// Overwrite creates or replaces an object, as another writer or a damaged disk would.
func (m *Memory) Overwrite(key string, content []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.objects[key] = memoryObject{content: bytes.Clone(content)}
}

// Archive makes an object unreadable, as a lifecycle rule would, or restores it.
func (m *Memory) Archive(key string, archived bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if object, exists := m.objects[key]; exists {
		object.archived = archived
		m.objects[key] = object
	}
}

// Remove removes an object, if it exists.
func (m *Memory) Remove(key string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.objects, key)
}

// admit returns why a request for a key cannot begin.
func admit(ctx context.Context, key string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return checkKey(key)
}

// failed adds the action and the object to an error, which may be nil.
func failed(action, object string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %s: %w", action, object, err)
}
