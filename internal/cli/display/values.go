package display

import (
	"fmt"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
)

// NumberText formats a number, or returns "-" if it is unknown.
func NumberText(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// SecondsText formats a duration in seconds, or returns "-" if it is unknown.
func SecondsText(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	return prose.Duration(time.Duration(*seconds * float64(time.Second)))
}

// BytesText formats a size, or returns "-" if it is unknown.
func BytesText[N int64 | float64](n *N) string {
	if n == nil {
		return "-"
	}
	return prose.Bytes(int64(*n))
}

// TimeText formats a Kafka timestamp in UTC, or returns "none" if it is negative.
func TimeText(ms int64) string {
	if ms < 0 {
		return "none"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// ReplicaList formats replicas, followed by those that a move is adding.
func ReplicaList(replicas, adding []int32) string {
	if len(adding) == 0 {
		return prose.Nodes(replicas)
	}
	return fmt.Sprintf("%s (adding %s)", prose.Nodes(replicas), prose.Nodes(adding))
}
