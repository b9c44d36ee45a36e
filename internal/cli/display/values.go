package display

import (
	"fmt"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
)

// NumberText prints a number that may be unknown.
func NumberText(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// SecondsText prints a length of time that may be unknown.
func SecondsText(seconds *float64) string {
	if seconds == nil {
		return "-"
	}
	return prose.Duration(time.Duration(*seconds * float64(time.Second)))
}

// BytesText prints a size that may be unknown.
func BytesText[N int64 | float64](n *N) string {
	if n == nil {
		return "-"
	}
	return prose.Bytes(int64(*n))
}

func TimeText(ms int64) string {
	if ms < 0 {
		return "none"
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// ReplicaList is prose.Nodes with a note of the replicas that a move is adding.
func ReplicaList(replicas, adding []int32) string {
	if len(adding) == 0 {
		return prose.Nodes(replicas)
	}
	return fmt.Sprintf("%s (adding %s)", prose.Nodes(replicas), prose.Nodes(adding))
}
