//go:build linux

package nodes

import (
	"fmt"
	"os"
	"strings"
)

// PeakRSS returns the highest resident set size of the calling process, in bytes. Unlike the
// figure of getrusage, it does not include the size of the parent at the time of the fork.
func PeakRSS() (int64, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("read VmHWM in /proc/self/status: %w", err)
	}
	return kib << 10, nil
}
