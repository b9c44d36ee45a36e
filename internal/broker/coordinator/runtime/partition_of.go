package runtime

import (
	"math"
	"unicode/utf16"
)

// PartitionOf returns the partition of a coordinator's topic that a key belongs to. Like Kafka it
// uses String.hashCode, which is over UTF-16, made positive by Utils.abs.
func PartitionOf(key string, partitions int) int32 {
	var h int32
	for _, c := range utf16.Encode([]rune(key)) {
		h = 31*h + int32(c)
	}
	if h == math.MinInt32 {
		return 0
	}
	return max(h, -h) % int32(partitions)
}
