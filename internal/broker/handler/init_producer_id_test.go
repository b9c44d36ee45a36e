package handler

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/controller"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Whoever waits for a block of ids that somebody else fetches need not wait longer than its client does; nobody gets an id twice.
func TestProducerIDsLetGoOfWhoHasGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answer := make(chan ids.ProducerID)
		p := newProducerIDs(func(context.Context) (ids.ProducerID, int32, error) { return <-answer, 2, nil })
		got := make(chan ids.ProducerID, 3)
		go func() {
			id, _ := p.next(t.Context())
			got <- id
		}()
		synctest.Wait()
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if id, err := p.next(gone); !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("id %d, %v", id, err)
		}
		answer <- 7
		if id := <-got; id != 7 {
			t.Errorf("id %d", id)
		}
		if id, err := p.next(t.Context()); id != 8 || err != nil {
			t.Errorf("id %d, %v", id, err)
		}
	})
}

// silent is a controller that nobody reaches.
type silent struct{}

func (silent) Do(ctx context.Context, _ controller.Caller, req kmsg.Request) kmsg.Response {
	<-ctx.Done()
	return controller.Reject(req, &controller.Refusal{Code: kerr.RequestTimedOut})
}

// Producers that come while there is no controller wait side by side, not one after the other.
func TestProducersWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBroker(t)
		defer b.stop()
		b.handlers.Controller = silent{}
		begin := time.Now()
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				c := b.dial()
				defer c.close()
				req := kmsg.NewPtrInitProducerIDRequest()
				req.Version, req.ProducerID, req.ProducerEpoch = 4, -1, -1
				wantCode(t, "no controller", ask[*kmsg.InitProducerIDResponse](c, req).ErrorCode, kerr.CoordinatorLoadInProgress)
			})
		}
		synctest.Wait()
		if held := b.srv.Stats().MemoryBytes; held != 0 {
			t.Errorf("those who wait hold %d bytes", held)
		}
		all.Wait()
		if took := time.Since(begin); took > controllerRequestTimeout {
			t.Errorf("the last was answered after %v", took)
		}
	})
}
