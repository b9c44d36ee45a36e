package api

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/serde"
)

const (
	clientID = "moldau-console"
	// clientLifetime is how long new requests share a client. It bounds how long a connection outlasts
	// its password, and a cached schema the right to read it.
	clientLifetime = time.Minute
	clientsMax     = 256
	dialTimeout    = 3 * time.Second
	// retryTimeout is short, so that a page can say which broker is down instead of waiting for it.
	retryTimeout    = 2 * time.Second
	registryTimeout = 5 * time.Second
)

// A call is what a handler works with. The requests of one caller share it.
type call struct {
	caller *Caller
	// client is for requests. A handler that consumes or produces makes its own with newClient.
	client   *kgo.Client
	peers    *peerSet
	surveyed atomic.Pointer[survey] // the latest of any request; nil before the first
	// registry and schemas are nil without a schema registry.
	registry *sr.Client
	schemas  *serde.Registry

	slot *budget.Hold // of clientPool.limit

	users   int // guarded by clientPool.mu, as retired is
	retired bool
	timer   *time.Timer
}

// newClient returns another Kafka client of the caller, which the handler must close.
func (c *call) newClient(opts ...kgo.Opt) (*kgo.Client, error) {
	base := []kgo.Opt{
		kgo.ClientID(clientID), kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryTimeout(retryTimeout),
	}
	return kgo.NewClient(slices.Concat(base, c.caller.Kafka, []kgo.Opt{kgo.DialTimeout(dialTimeout)}, opts)...)
}

// newSharedClient is newClient for a client that skips the brokers which surveys find silent. It
// suits a request that does not last long.
func (c *call) newSharedClient(opts ...kgo.Opt) (*kgo.Client, error) {
	return c.newClient(append(opts, kgo.DialTLSConfig(nil), kgo.Dialer(c.peers.dial))...)
}

// survey finds out which brokers respond, and fails if none does.
func (c *call) survey(ctx context.Context) error {
	s, err := c.peers.survey(ctx)
	if err == nil {
		c.surveyed.Store(s)
	}
	return err
}

// isDown reports whether a broker was fenced or did not respond at the last survey.
func (c *call) isDown(id int32) bool {
	s := c.surveyed.Load()
	return s != nil && s.down[id] != ""
}

// anyBroker returns a broker that responded at the last survey, for requests that any can handle.
func (c *call) anyBroker() kmsg.Requestor {
	if s := c.surveyed.Load(); s != nil && len(s.up) > 0 {
		return c.broker(s.up[0])
	}
	return c.client // the advertised addresses are unreachable, but a seed may not be
}

// broker returns one broker. Its requests are retried, because another request may have closed the
// connection that they share.
func (c *call) broker(id int32) kmsg.Requestor { return retryingBroker{c.client.Broker(int(id))} }

type retryingBroker struct{ broker *kgo.Broker }

func (b retryingBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.broker.RetriableRequest(ctx, req)
}

// A clientPool has the current call of each recent caller.
type clientPool struct {
	limit *budget.Limit

	mu    sync.Mutex
	calls map[string]*call // by Caller.Key
}

// acquire returns the call of the request's caller, to be released when the request ends.
func (a *API) acquire(ctx context.Context) (*call, error) {
	caller := CallerOf(ctx)
	if caller == nil {
		return nil, statusErrorf(http.StatusUnauthorized, "this request needs a login")
	}
	p := &a.clients
	if c := p.use(caller.Key); c != nil {
		return c, nil
	}
	slot, err := p.limit.Take(ctx, 1)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.calls[caller.Key]; c != nil { // another request was faster
		slot.Release()
		c.users++
		return c, nil
	}
	c, err := a.newCall(caller)
	if err != nil {
		slot.Release()
		return nil, err
	}
	if p.calls == nil {
		p.calls = map[string]*call{}
	}
	p.calls[caller.Key] = c
	c.slot, c.users = slot, 1
	c.timer = time.AfterFunc(clientLifetime, func() { p.retire(c) })
	return c, nil
}

// use returns the current call for a key, or nil.
func (p *clientPool) use(key string) *call {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.calls[key]
	if c != nil {
		c.users++
	}
	return c
}

func (a *API) newCall(caller *Caller) (c *call, err error) {
	c = &call{caller: caller}
	if len(a.cfg.RegistryURLs) > 0 {
		web := &http.Client{Transport: registryGate{registry: a.registry, call: c}, Timeout: registryTimeout, CheckRedirect: noRedirects}
		if c.registry, err = sr.NewClient(sr.URLs(a.cfg.RegistryURLs...), sr.HTTPClient(web)); err != nil {
			return nil, fmt.Errorf("cannot create a client for the schema registry: %w", err)
		}
		c.schemas = serde.NewRegistry(c.registry)
	}
	if c.peers, err = newPeerSet(c.newClient); err == nil {
		c.client, err = c.newSharedClient()
	}
	if err != nil {
		return nil, fmt.Errorf("cannot create a Kafka client: %w", err)
	}
	return c, nil
}

// noRedirects keeps the caller's credentials from other hosts.
func noRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (p *clientPool) release(c *call) {
	p.mu.Lock()
	c.users--
	last := c.retired && c.users == 0
	p.mu.Unlock()
	if last {
		c.client.Close()
		c.peers.close()
		c.slot.Release()
	}
}

// retire takes a call out of the pool. Its client is closed when the last request has released it.
func (p *clientPool) retire(c *call) {
	p.mu.Lock()
	if c.retired {
		p.mu.Unlock()
		return
	}
	c.timer.Stop()
	delete(p.calls, c.caller.Key)
	c.retired = true
	c.users++
	p.mu.Unlock()
	p.release(c)
}

func (p *clientPool) close() {
	p.mu.Lock()
	var all []*call
	for _, c := range p.calls {
		all = append(all, c)
	}
	p.mu.Unlock()
	for _, c := range all {
		p.retire(c)
	}
}
