package host

import (
	"log/slog"
	"math"
	"os"
	"runtime/debug"
)

// LimitMemory sets Go's soft memory limit to 80% of the cgroup's, unless GOMEMLIMIT is set. The
// rest is for socket buffers and dirty pages, which the cgroup counts too. The limit applies to the
// whole process, so it is set here and not in package broker, which other programs embed.
func LimitMemory(cgroupLimit func() (uint64, error), logger *slog.Logger) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	bytes, err := cgroupLimit()
	if err != nil || bytes == 0 || bytes > math.MaxInt64 {
		logger.Debug("found no cgroup memory limit", "cause", err)
		return
	}
	limit := int64(bytes) / 5 * 4
	if debug.SetMemoryLimit(limit) != limit {
		logger.Info("set the Go memory limit from the cgroup's; GOMEMLIMIT overrides it", "limitBytes", limit, "cgroupBytes", bytes)
	}
}
