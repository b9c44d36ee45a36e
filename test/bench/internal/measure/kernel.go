package measure

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Kernel holds the whole machine's counters that explain stalls. What the kernel lacks is 0.
type Kernel struct {
	Dirty     int64 `json:"dirty_bytes"`
	Writeback int64 `json:"writeback_bytes"`
	InFlight  int64 `json:"disk_in_flight"`

	// These accumulate. Pressure is the time for which some task waited.
	Read           int64 `json:"disk_read_bytes"`
	Written        int64 `json:"disk_written_bytes"`
	Discarded      int64 `json:"disk_discarded_bytes"`
	Flushes        int64 `json:"disk_flushes"`
	Busy           int64 `json:"disk_busy_ms"`
	CPUPressure    int64 `json:"cpu_pressure_us"`
	IOPressure     int64 `json:"io_pressure_us"`
	MemoryPressure int64 `json:"memory_pressure_us"`
	Steal          int64 `json:"steal_ms"`
}

// DiskStatFile names the file with the counters of the device that holds dir.
func DiskStatFile(dir string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Stat(dir, &stat); err != nil {
		return "", fmt.Errorf("%s: %w", dir, err)
	}
	return fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(stat.Dev), unix.Minor(stat.Dev)), nil
}

// ReadKernel reads the counters, and those of the disk from diskStatFile.
func ReadKernel(diskStatFile string) Kernel {
	const sector = 512
	read := func(name string) string {
		data, _ := os.ReadFile(name)
		return string(data)
	}
	memory, disk := read("/proc/meminfo"), read(diskStatFile)
	return Kernel{
		Dirty:          numberAfter(memory, "Dirty:", 0) * 1024,
		Writeback:      numberAfter(memory, "Writeback:", 0) * 1024,
		Read:           numberAfter(disk, "", 2) * sector,
		Written:        numberAfter(disk, "", 6) * sector,
		InFlight:       numberAfter(disk, "", 8),
		Busy:           numberAfter(disk, "", 9),
		Discarded:      numberAfter(disk, "", 13) * sector,
		Flushes:        numberAfter(disk, "", 15),
		CPUPressure:    numberAfter(read("/proc/pressure/cpu"), "total=", 0),
		IOPressure:     numberAfter(read("/proc/pressure/io"), "total=", 0),
		MemoryPressure: numberAfter(read("/proc/pressure/memory"), "total=", 0),
		Steal:          numberAfter(read("/proc/stat"), "cpu ", 7) * 1000 / clockTick,
	}
}

// numberAfter returns the field with the given index after the first label, on the same line.
func numberAfter(text, label string, index int) int64 {
	_, text, _ = strings.Cut(text, label)
	text, _, _ = strings.Cut(text, "\n")
	fields := strings.Fields(text)
	if index >= len(fields) {
		return 0
	}
	n, _ := strconv.ParseInt(fields[index], 10, 64)
	return n
}

// Since returns k with the accumulating counters reduced to their growth.
func (k Kernel) Since(before Kernel) Kernel {
	k.Read -= before.Read
	k.Written -= before.Written
	k.Discarded -= before.Discarded
	k.Flushes -= before.Flushes
	k.Busy -= before.Busy
	k.CPUPressure -= before.CPUPressure
	k.IOPressure -= before.IOPressure
	k.MemoryPressure -= before.MemoryPressure
	k.Steal -= before.Steal
	return k
}
