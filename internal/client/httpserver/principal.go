package httpserver

import (
	"context"
	"net/netip"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/budget"
	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// adminCheckTimeout bounds asking the brokers whether a user is an administrator.
const adminCheckTimeout = 5 * time.Second

// networkOf treats an IPv6 /64 as one address, because one host has all of it.
func networkOf(address string) netip.Prefix {
	addrPort, _ := netip.ParseAddrPort(address) // all connections that are not IP count as one
	addr := addrPort.Addr().Unmap()
	network, _ := addr.Prefix(min(addr.BitLen(), 64))
	return network
}

func addressPrincipal(network netip.Prefix) budget.Principal {
	return budget.Principal{Name: "address:" + network.String()}
}

// Principal returns the principal of a user whom the brokers have accepted with login. name is the
// user's name or the subject of the token, so that all logins of a user share its limits. Whoever may
// alter the cluster is an administrator.
func (a *Authenticator) Principal(name string, login *clientsec.Security) budget.Principal {
	check := &adminCheck{auth: a, login: login}
	principal := budget.User(name)
	principal.IsAdmin = check.isAdmin
	return principal
}

// An adminCheck asks the brokers at most once in callerTTL, however many requests wait for the result.
type adminCheck struct {
	auth  *Authenticator
	login *clientsec.Security

	mu     chanlock.Mutex // held while the brokers are asked
	admin  bool
	expiry time.Time
}

func (c *adminCheck) isAdmin(ctx context.Context) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.auth.now().Before(c.expiry) {
		return c.admin
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), adminCheckTimeout)
	defer cancel()
	admin, err := c.auth.newCaller(c.login).May(ctx, kmsg.ACLOperationAlter, Resource{})
	if err != nil { // the last result stands for a moment
		c.expiry = c.auth.now().Add(SlotWait)
		return c.admin
	}
	c.admin, c.expiry = admin, c.auth.now().Add(callerTTL)
	return admin
}
