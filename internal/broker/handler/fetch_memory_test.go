package handler

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestWideFetchWaitsOnlyWithinItsUsersShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions = 2 * uncountedPartitionsMax
		b := startBroker(t)
		defer b.stop()
		b.create("t", partitions)
		c := b.dial()
		defer c.close()
		waited := func() time.Duration { // in virtual time
			req := fetchRequest("t", 0, 0)
			for p := int32(1); p < partitions; p++ {
				req = naming(req, "t", p, 0)
			}
			begun := time.Now()
			req = waiting(req, time.Second)
			c.send(req)
			answer[*kmsg.FetchResponse](c, req)
			return time.Since(begun)
		}
		if d := waited(); d != time.Second {
			t.Errorf("with memory to spare, the fetch waited %v", d)
		}
		share := budget.Memory.Hold(budget.WithPrincipal(t.Context(), budget.User(ids.Anonymous.Name)))
		defer share.Release()
		for n := share.Max(); n > 0; n /= 2 {
			share.TryGrow(n)
		}
		if d := waited(); d != 0 {
			t.Errorf("with the share used up, the fetch waited %v", d)
		}
	})
}
