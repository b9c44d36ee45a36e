package runtime

import (
	"math"
	"testing"
)

// Known values of Java's String.hashCode, made positive.
func TestPartitionOf(t *testing.T) {
	for s, want := range map[string]int32{
		"": 0, "a": 97, "abc": 96354, "polygenelubricants": 0, "GydZG_": 0, "\U0001F600": 1772899,
	} {
		if got := PartitionOf(s, math.MaxInt32); got != want {
			t.Errorf("%q: %d, want %d", s, got, want)
		}
	}
}
