package objstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"
)

// ErrInjected is an error for a [Fault] to return.
var ErrInjected = errors.New("injected failure")

// A Fault is what happens to one request. The zero value lets it pass.
type Fault struct {
	// Delay passes before anything else happens.
	Delay time.Duration
	// Hang blocks the request until its context ends or the hook is replaced. It then fails.
	Hang bool
	// Err fails the request. Unless Applied or Late is set, the request has no effect.
	Err error
	// Applied makes a request take effect before it hangs or fails, as if its response were lost.
	Applied bool
	// Late makes a write or deletion that hangs or fails take effect in [Faulty.ApplyLate].
	Late bool
	// Corrupt flips a bit in the middle of what is read.
	Corrupt bool
	// Short makes Get return half of the object, and GetRange fail with [ErrSize].
	Short bool
}

// Faulty is a [Store] for tests that injects faults into the requests to another, and counts them.
// If it is used in a synctest bubble, it must be created there.
type Faulty struct {
	inner Store

	mu       sync.Mutex
	hook     func(op Op, key string) Fault
	replaced chan struct{} // closed when hook is replaced
	late     []func(context.Context) error
	counts   [opCount]int
}

// NewFaulty returns a store that passes every request to inner until it has a hook.
func NewFaulty(inner Store) *Faulty { return &Faulty{inner: inner, replaced: make(chan struct{})} }

// SetHook sets the function that decides each request's fault; nil removes it. The hook is called
// concurrently with no lock held, and may block. The key of a listing is its prefix, and each key
// of a deletion is a request of its own.
func (f *Faulty) SetHook(hook func(op Op, key string) Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.replaced)
	f.hook, f.replaced = hook, make(chan struct{})
}

// Count returns the number of requests so far with these operations, or with any if none is given.
func (f *Faulty) Count(ops ...Op) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	total := 0
	for op, count := range f.counts {
		if len(ops) == 0 || slices.Contains(ops, Op(op)) {
			total += count
		}
	}
	return total
}

// ApplyLate applies the requests that [Fault.Late] has held back, in their order, and returns how
// many of them succeeded.
func (f *Faulty) ApplyLate() int {
	f.mu.Lock()
	late := f.late
	f.late = nil
	f.mu.Unlock()
	applied := 0
	for _, effect := range late {
		if effect(context.Background()) == nil {
			applied++
		}
	}
	return applied
}

// do runs one request. The effect of a write must own its arguments, since it may be kept.
func (f *Faulty) do(ctx context.Context, op Op, key string, effect func(context.Context) error) (Fault, error) {
	f.mu.Lock()
	f.counts[op]++
	hook, replaced := f.hook, f.replaced
	f.mu.Unlock()
	var fault Fault
	if hook != nil {
		fault = hook(op, key)
	}
	if fault.Delay > 0 {
		select {
		case <-time.After(fault.Delay):
		case <-ctx.Done():
			return fault, failed(op.String(), key, ctx.Err())
		}
	}
	if !fault.Hang && fault.Err == nil {
		return fault, effect(ctx)
	}
	switch {
	case fault.Applied:
		_ = effect(ctx) // the response is lost
	case fault.Late && (op == OpPut || op == OpCreate || op == OpDelete):
		f.mu.Lock()
		f.late = append(f.late, effect)
		f.mu.Unlock()
	}
	if fault.Hang {
		select {
		case <-replaced:
		case <-ctx.Done():
		}
	}
	return fault, failed(op.String(), key, cmp.Or(ctx.Err(), fault.Err, ErrInjected))
}

// Put implements [Store].
func (f *Faulty) Put(ctx context.Context, key string, content *io.SectionReader, crc uint32) error {
	data, err := readAll(content)
	if err != nil {
		return failed("writing", key, err)
	}
	_, err = f.do(ctx, OpPut, key, func(ctx context.Context) error {
		return f.inner.Put(ctx, key, io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), crc)
	})
	return err
}

// Create implements [Store].
func (f *Faulty) Create(ctx context.Context, key string, content []byte) error {
	content = bytes.Clone(content)
	_, err := f.do(ctx, OpCreate, key, func(ctx context.Context) error {
		return f.inner.Create(ctx, key, content)
	})
	return err
}

// Get implements [Store].
func (f *Faulty) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	var content []byte
	fault, err := f.do(ctx, OpGet, key, func(ctx context.Context) (err error) {
		content, err = f.inner.Get(ctx, key, maxBytes)
		return err
	})
	if err != nil {
		return nil, err
	}
	if fault.Short {
		content = content[:len(content)/2]
	}
	fault.corrupt(content)
	return content, nil
}

// GetRange implements [Store].
func (f *Faulty) GetRange(ctx context.Context, key string, position int64, dst []byte) error {
	fault, err := f.do(ctx, OpGetRange, key, func(ctx context.Context) error {
		return f.inner.GetRange(ctx, key, position, dst)
	})
	if err != nil {
		return err
	}
	if fault.Short {
		clear(dst[len(dst)/2:])
		return failed("reading", key, fmt.Errorf("%w: %w", ErrSize, ErrInjected))
	}
	fault.corrupt(dst)
	return nil
}

func (f Fault) corrupt(content []byte) {
	if f.Corrupt && len(content) > 0 {
		content[len(content)/2] ^= 1
	}
}

// List implements [Store].
func (f *Faulty) List(ctx context.Context, prefix string, each func(Object) bool) error {
	_, err := f.do(ctx, OpList, prefix, func(ctx context.Context) error {
		return f.inner.List(ctx, prefix, each)
	})
	return err
}

// Delete implements [Store]. It stops at the first key that fails.
func (f *Faulty) Delete(ctx context.Context, keys []string) error {
	for _, key := range keys {
		_, err := f.do(ctx, OpDelete, key, func(ctx context.Context) error {
			return f.inner.Delete(ctx, []string{key})
		})
		if err != nil {
			return err
		}
	}
	return nil
}
