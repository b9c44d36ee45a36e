package budget

import (
	"math"
	"runtime/debug"
	"time"
)

const (
	memoryBytesDefault = 1 << 30
	memoryBytesMin     = 32 << 20
	memoryWait         = 3 * time.Second
)

// Memory bounds the bytes that the process holds for records that it reads, decompresses and decodes,
// for schemas that it parses, and for the bodies of HTTP requests and responses. It is a quarter of
// Go's memory limit, like the broker's budget for Kafka requests, and 1 GiB if there is no such limit.
var Memory = &Limit{what: "memory for records, schemas and HTTP bodies", bytes: true, size: memoryBytes, wait: memoryWait}

func memoryBytes() int64 {
	limit := debug.SetMemoryLimit(-1) // -1 only reads the limit
	if limit == math.MaxInt64 {
		return memoryBytesDefault
	}
	return max(limit/4, memoryBytesMin)
}
