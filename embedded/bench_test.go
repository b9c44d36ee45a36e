package embedded_test

import (
	"fmt"
	"testing"

	"github.com/moldau/moldau/embedded"
)

// BenchmarkStart measures the time until clients can produce to a topic and join a group.
func BenchmarkStart(b *testing.B) {
	for _, nodes := range []int{1, 3} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			for b.Loop() {
				c := embedded.Start(b, embedded.Nodes(nodes), embedded.Topic("t", 3))
				b.StopTimer()
				if err := c.Close(); err != nil {
					b.Fatal(err)
				}
				b.StartTimer()
			}
		})
	}
}
