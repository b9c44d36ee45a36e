package budget

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
)

// A Limit is an amount that principals share. It is safe for concurrent use.
type Limit struct {
	what  string
	bytes bool
	size  func() int64
	wait  time.Duration

	mu      sync.Mutex
	used    int64            // of size
	held    map[string]int64 // used, by principal; the process's own work is not listed
	reserve int64            // used of the administrators' reserve, which is half of size
	freed   chan struct{}    // closed when something is released; nil if nobody waits
}

// NewLimit returns a limit of n things, named in the plural. A principal who finds none waits for
// up to wait.
func NewLimit(n int64, what string, wait time.Duration) *Limit {
	return &Limit{what: what, size: func() int64 { return n }, wait: wait}
}

// An Error says that a limit has refused something.
type Error struct {
	// Busy is true if the same request can succeed later, and false if it is too large.
	Busy    bool
	message string
}

func (e *Error) Error() string { return e.message }

// IsBusy reports whether err wraps an *Error that will pass.
func IsBusy(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Busy
}

// Size returns the whole limit, without the reserve.
func (l *Limit) Size() int64 { return l.size() }

// Take returns a hold of n.
func (l *Limit) Take(ctx context.Context, n int64) (*Hold, error) {
	h := l.Hold(ctx)
	if err := h.Grow(ctx, n); err != nil {
		return nil, err
	}
	return h, nil
}

// Hold returns an empty hold for the principal of ctx.
func (l *Limit) Hold(ctx context.Context) *Hold {
	return &Hold{limit: l, principal: principalOf(ctx), size: l.size()}
}

// A Hold is a part of a Limit that is in use. It is safe for concurrent use.
type Hold struct {
	limit     *Limit
	principal *Principal // nil for the process
	size      int64      // of the limit

	shared, reserved int64 // guarded by limit.mu
}

// Max returns the most that the hold can grow to while nothing else is held.
func (h *Hold) Max() int64 {
	if h.principal == nil {
		return h.size
	}
	return half(h.size)
}

func half(n int64) int64 { return (n + 1) / 2 }

// Grow adds n to the hold. It fails with an *Error if that is more than Max, or is not free within the
// limit's wait, and with the error of ctx if that ends first.
func (h *Hold) Grow(ctx context.Context, n int64) error {
	if h.try(n, false) {
		return nil
	}
	if need := h.Amount() + n; need > h.Max() {
		return h.TooLarge(need)
	}
	admin := h.principal != nil && h.principal.IsAdmin != nil && h.principal.IsAdmin(ctx)
	timeout := time.NewTimer(h.limit.wait)
	defer timeout.Stop()
	for {
		freed := h.limit.watch()
		if h.try(n, admin) {
			return nil
		}
		select {
		case <-freed:
		case <-ctx.Done():
			return ctx.Err()
		case <-timeout.C:
			return h.busy()
		}
	}
}

// TryGrow adds n to the hold if that is free now, outside the reserve.
func (h *Hold) TryGrow(n int64) bool { return h.try(n, false) }

// Resize grows or shrinks the hold to n. Shrinking cannot fail.
func (h *Hold) Resize(ctx context.Context, n int64) error {
	more := n - h.Amount()
	if more > 0 {
		return h.Grow(ctx, more)
	}
	h.Shrink(-more)
	return nil
}

func (h *Hold) try(n int64, admin bool) bool {
	l := h.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case n <= h.roomLocked():
		h.addLocked(n)
	case admin && l.reserve+n <= half(h.size):
		l.reserve += n
		h.reserved += n
	default:
		return false
	}
	return true
}

// roomLocked returns how much more the principal may take outside the reserve.
func (h *Hold) roomLocked() int64 {
	free := h.size - h.limit.used
	if h.principal == nil {
		return max(0, free)
	}
	own := h.limit.held[h.principal.Name]
	return max(0, half(free+own)-own)
}

func (h *Hold) addLocked(n int64) {
	l := h.limit
	l.used += n
	h.shared += n
	if h.principal == nil {
		return
	}
	if l.held == nil {
		l.held = map[string]int64{}
	}
	l.held[h.principal.Name] += n
	if l.held[h.principal.Name] == 0 {
		delete(l.held, h.principal.Name)
	}
}

func (l *Limit) watch() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.freed == nil {
		l.freed = make(chan struct{})
	}
	return l.freed
}

// Amount returns how much is held.
func (h *Hold) Amount() int64 {
	h.limit.mu.Lock()
	defer h.limit.mu.Unlock()
	return h.shared + h.reserved
}

// Shrink gives back n, or all that is held if that is less.
func (h *Hold) Shrink(n int64) {
	l := h.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	reserved := min(n, h.reserved)
	l.reserve -= reserved
	h.reserved -= reserved
	h.addLocked(-min(n-reserved, h.shared))
	if l.freed != nil {
		close(l.freed)
		l.freed = nil
	}
}

// Release gives back all that is held. The hold can be used again.
func (h *Hold) Release() { h.Shrink(h.Amount()) }

// TooLarge returns the error for work that needs more than it can ever get.
func (h *Hold) TooLarge(need int64) error {
	l := h.limit
	message := fmt.Sprintf("it needs at least %s of %s, and the limit is %s", l.format(need), l.what, l.format(h.Max()))
	if h.principal != nil {
		message += " for one user"
	}
	if l.bytes {
		message += "; a higher GOMEMLIMIT raises that"
	}
	return &Error{message: message}
}

func (h *Hold) busy() error {
	l := h.limit
	message := fmt.Sprintf("the limit on %s is reached: it is %s, and one user gets at most half of what the others leave; try again shortly",
		l.what, l.format(h.size))
	return &Error{Busy: true, message: message}
}

func (l *Limit) format(n int64) string {
	if l.bytes {
		return prose.Bytes(n)
	}
	return strconv.FormatInt(n, 10)
}
