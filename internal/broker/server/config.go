package server

import (
	"fmt"
	"math"
	"runtime/debug"
	"time"
)

// Config configures a Server. The comments name the corresponding Kafka settings.
type Config struct {
	RequestBytesMax     int           // socket.request.max.bytes
	IdleMax             time.Duration // connections.max.idle.ms; 0 or less means no limit
	ConnectionFilesMax  int           // connections that the open file limit allows; 0 or less means no limit
	ConnectionMemoryMax int           // the same for Go's memory limit
	ProtectedListener   string        // the inter-broker listener, if there are several; exempt from max.connections
	MemoryBytes         int64         // queued.max.request.bytes, for all clients' requests and responses

	// DiskFull reports whether a disk is full. Clients then get less time to read a response, which
	// may keep a deleted segment on that disk. It must not block, and may be nil.
	DiskFull func() bool
}

// ConnectionsMax limits the number of concurrent client connections.
type ConnectionsMax struct {
	All   int // max.connections
	PerIP int // max.connections.per.ip, or its override for the address
}

// DefaultConfig returns Kafka's defaults, and limits on memory, which Kafka does not have.
func DefaultConfig() Config {
	return Config{
		RequestBytesMax:     100 << 20,
		IdleMax:             10 * time.Minute,
		MemoryBytes:         MemoryBudget(-1),
		ConnectionMemoryMax: int(min(debug.SetMemoryLimit(-1)/4/connectionBytes, math.MaxInt32)),
	}
}

// MemoryBudget returns Config.MemoryBytes for a value of queued.max.request.bytes. For 0 or less it
// is a quarter of Go's memory limit, and 256 MiB at most. It is never below 16 MiB.
func MemoryBudget(configured int64) int64 {
	if configured <= 0 {
		configured = min(memoryBytesDefault, debug.SetMemoryLimit(-1)/4) // -1 only reads the limit
	}
	return max(configured, memoryBytesMin)
}

const (
	connectionBytes    = 10 << 10 // the memory of an idle connection
	memoryBytesDefault = 256 << 20
	memoryBytesMin     = 16 << 20 // enough for several connections to make progress
)

// Validate returns an error if a setting is out of range.
func (c *Config) Validate() error {
	if c.RequestBytesMax < 1024 || c.RequestBytesMax > 1<<31-1 {
		return fmt.Errorf("socket.request.max.bytes is %d, must be 1024 to 2147483647", c.RequestBytesMax)
	}
	if c.MemoryBytes < memoryBytesMin {
		return fmt.Errorf("queued.max.request.bytes is %d, must be %d or more", c.MemoryBytes, memoryBytesMin)
	}
	return nil
}
