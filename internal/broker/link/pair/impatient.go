package pair

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// impatient returns from a request as soon as its context ends. The client itself first waits for the requests that
// are ahead on the connection, so a source that does not respond would hold up a failover until those time out.
type impatient struct{ client kmsg.Requestor }

func (c impatient) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	type result struct {
		resp kmsg.Response
		err  error
	}
	done := make(chan result, 1)
	go func() {
		resp, err := c.client.Request(ctx, req)
		done <- result{resp: resp, err: err}
	}()
	select {
	case r := <-done:
		return r.resp, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
