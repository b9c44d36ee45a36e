package host

import (
	"log/slog"
	"math"
	"runtime/debug"
	"testing"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

func TestMemoryLimitFollowsTheCgroup(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, tc := range []struct {
		name   string
		env    string
		cgroup uint64
		err    error
		want   int64
	}{
		{"container", "", 1000 << 20, nil, 800 << 20},
		{"GOMEMLIMIT takes precedence", "off", 1000 << 20, nil, math.MaxInt64},
		{"no limit", "", 0, memlimit.ErrNoLimit, math.MaxInt64},
	} {
		t.Setenv("GOMEMLIMIT", tc.env)
		debug.SetMemoryLimit(math.MaxInt64)
		LimitMemory(func() (uint64, error) { return tc.cgroup, tc.err }, slog.New(slog.DiscardHandler))
		if got := debug.SetMemoryLimit(-1); got != tc.want {
			t.Errorf("%s: limit %d, want %d", tc.name, got, tc.want)
		}
	}
}
