package console

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// recheckWait is how long requests wait for a check of their credentials. They then go on, so that
// the page can show which brokers are down; those still decide on every new connection.
const recheckWait = 2 * time.Second

// A visitor is who requests come from: the owner of a session, or the sender of a single request.
type visitor struct {
	name   string // "" without a login
	key    string // as api.Caller.Key
	login  *clientsec.Security
	tokens *tokenSource // nil unless the login is by OIDC
	// principal is the same for all logins of a user. It has no name if the console has no login.
	principal budget.Principal

	ended chan struct{} // closed when the credentials must no longer be used
	end   func()

	mu        sync.Mutex
	checkedAt time.Time       // when the last check began
	checking  bool            // a check is running
	checked   <-chan struct{} // closed when requests need not wait for the last check; nil before the first
}

// newVisitor returns a visitor whose credentials the brokers have just accepted.
func newVisitor(name, key string, login *clientsec.Security) *visitor {
	ended := make(chan struct{})
	return &visitor{name: name, key: key, login: login, checkedAt: time.Now(), ended: ended, end: sync.OnceFunc(func() { close(ended) })}
}

func visitorOf(caller *httpserver.Caller) *visitor {
	v := newVisitor(caller.Name, caller.Key(), caller.Security())
	v.principal = caller.Principal
	return v
}

// context returns ctx for work on behalf of the visitor.
func (v *visitor) context(ctx context.Context) context.Context {
	if v.principal.Name == "" {
		return ctx
	}
	return budget.WithPrincipal(ctx, v.principal)
}

func (v *visitor) hasEnded() bool {
	select {
	case <-v.ended:
		return true
	default:
		return false
	}
}

// identify returns the visitor of a request. A session takes precedence over the Authorization
// header, which may be meant for a proxy. Errors are for httpserver.LoginError.
func (c *Console) identify(r *http.Request) (*visitor, error) {
	if c.auth == nil {
		return c.sharedVisitor(), nil
	}
	if v := c.sessions.use(c.cookie(r, sessionCookie)); v != nil {
		if c.recheck(r.Context(), v); !v.hasEnded() {
			return v, nil
		}
	}
	caller, err := c.auth.Authenticate(r)
	if err != nil {
		return nil, err
	}
	return visitorOf(caller), nil
}

// sharedVisitor is every visitor of a console without a login.
func (c *Console) sharedVisitor() *visitor {
	shared := cmp.Or(c.cfg.Cluster.Shared, new(clientsec.Security))
	return newVisitor(shared.User(), "", shared)
}

// recheck ends a visitor whom the brokers no longer accept. It asks them once in RecheckInterval.
// It must be called for a request in progress, which keeps c.work above zero.
func (c *Console) recheck(ctx context.Context, v *visitor) {
	v.mu.Lock()
	if !v.checking && time.Since(v.checkedAt) >= c.cfg.RecheckInterval {
		wait, done := context.WithTimeout(c.ctx, recheckWait)
		v.checking, v.checkedAt, v.checked = true, time.Now(), wait.Done()
		c.work.Go(func() {
			defer done()
			if err := c.auth.Recheck(v.context(c.ctx), v.login); errors.Is(err, httpserver.ErrRejected) {
				c.cfg.Logger.Info("console login ended: the brokers no longer accept its credentials", "user", v.name)
				v.end()
			}
			v.mu.Lock()
			defer v.mu.Unlock()
			v.checking = false
		})
	}
	checked := v.checked
	v.mu.Unlock()
	if checked != nil {
		select {
		case <-checked:
		case <-ctx.Done():
		}
	}
}

// watch returns a context that ends with the visitor's login. Until stop is called the credentials
// are checked again and again, so that a stream does not outlast them.
func (c *Console) watch(ctx context.Context, v *visitor) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	if c.auth == nil {
		return ctx, cancel
	}
	c.work.Go(func() {
		defer cancel()
		tick := time.NewTicker(c.cfg.RecheckInterval / 4)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				c.recheck(ctx, v)
			case <-v.ended:
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return ctx, cancel
}
