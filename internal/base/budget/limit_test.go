package budget

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/base/synctest"
)

func as(t *testing.T, name string, admin bool) context.Context {
	return WithPrincipal(t.Context(), Principal{Name: name, IsAdmin: func(context.Context) bool { return admin }})
}

// takeAll takes one at a time until it is refused.
func takeAll(t *testing.T, ctx context.Context, l *Limit) *Hold {
	h := l.Hold(ctx)
	for {
		err := h.Grow(ctx, 1)
		if _, refused := errors.AsType[*Error](err); refused {
			return h
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestEachPrincipalGetsHalfOfWhatTheOthersLeave(t *testing.T) {
	l := NewLimit(16, "requests", 0)
	var holds []*Hold
	for i, want := range []int64{8, 4, 2, 1, 1, 0} {
		h := takeAll(t, as(t, string(rune('a'+i)), false), l)
		if h.Amount() != want {
			t.Errorf("principal %d got %d, want %d", i, h.Amount(), want)
		}
		holds = append(holds, h)
	}
	if got := takeAll(t, as(t, "a", false), l).Amount(); got != 0 {
		t.Errorf("a second hold of the same principal got %d", got)
	}
	admin := takeAll(t, as(t, "admin", true), l)
	if admin.Amount() != 8 {
		t.Errorf("the administrator got %d of a limit that is used up, want 8", admin.Amount())
	}
	for _, h := range append(holds, admin) {
		h.Release()
	}
	if l.used != 0 || l.reserve != 0 || len(l.held) != 0 {
		t.Errorf("after all releases: %d used, %d of the reserve, %v", l.used, l.reserve, l.held)
	}
	if got := takeAll(t, t.Context(), l).Amount(); got != 16 {
		t.Errorf("the process itself got %d, want all", got)
	}
}

func TestRefusalsNameTheLimit(t *testing.T) {
	l, ctx := NewLimit(16, "tails", 0), as(t, "a", false)
	_, err := l.Take(ctx, 9)
	if refusal, _ := errors.AsType[*Error](err); refusal == nil || refusal.Busy || !strings.Contains(err.Error(), "limit is 8 for one user") {
		t.Errorf("too much at once: %v", err)
	}
	takeAll(t, ctx, l)
	_, err = l.Take(ctx, 1)
	if refusal, _ := errors.AsType[*Error](err); refusal == nil || !refusal.Busy || !strings.Contains(err.Error(), "tails is reached: it is 16") {
		t.Errorf("share used up: %v", err)
	}
}

func TestWaitEndsWithAReleaseOrTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, ctx := NewLimit(2, "reads", time.Hour), as(t, "a", false)
		first, _ := l.Take(ctx, 1)
		time.AfterFunc(time.Second, first.Release)
		if _, err := l.Take(ctx, 1); err != nil {
			t.Fatalf("after a release: %v", err)
		}
		leaving, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if _, err := l.Take(leaving, 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("after the caller has gone: %v", err)
		}
	})
}
