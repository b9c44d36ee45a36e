//go:build linux

package nodes

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// PeakRSS returns the highest resident set size of the calling process, in bytes. Unlike the
// figure of getrusage, it does not include the size of the parent at the time of the fork.
func PeakRSS() (int64, error) { return peakRSS("self") }

// Usage returns the CPU time that the running process has used, and its peak resident size in bytes.
func (n *Node) Usage() (cpu time.Duration, peak int64, err error) {
	pid := strconv.Itoa(n.Pid())
	stat, err := os.ReadFile("/proc/" + pid + "/stat")
	if err != nil {
		return 0, 0, err
	}
	const (
		utime = 11 // counted from the field after the command; stime follows
		tick  = 10 * time.Millisecond
	)
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	for _, field := range fields[utime : utime+2] {
		ticks, err := strconv.Atoi(field)
		if err != nil {
			return 0, 0, err
		}
		cpu += time.Duration(ticks) * tick
	}
	peak, err = peakRSS(pid)
	return cpu, peak, err
}

func peakRSS(process string) (int64, error) {
	path := "/proc/" + process + "/status"
	status, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("read VmHWM in %s: %w", path, err)
	}
	return kib << 10, nil
}
