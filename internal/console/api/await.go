package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/kclient"
)

const (
	awaitTimeout = 5 * time.Second
	awaitPause   = 20 * time.Millisecond
)

// await returns when shows is true for every broker that is up, or after awaitTimeout. Brokers learn
// of a change after the controller has confirmed it, and the caller's next read may go to any of them.
// An error ends the wait for a broker, because the caller may lack the right to read the change.
func (c *call) await(ctx context.Context, shows func(context.Context, kmsg.Requestor) (bool, error)) {
	deadline := time.Now().Add(awaitTimeout) // not in ctx, whose end would close a shared connection
	var waiting sync.WaitGroup
	for _, id := range c.surveyed.Load().up {
		waiting.Go(func() {
			for pause := awaitPause; time.Now().Before(deadline); pause += awaitPause {
				if shown, err := shows(ctx, c.broker(id)); shown || err != nil {
					return
				}
				if !kclient.Sleep(ctx, pause) {
					return
				}
			}
		})
	}
	waiting.Wait()
}
