package quota

import (
	"hash/maphash"
	"math"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
)

// Client is the quotas that apply to one user with one client id. It is immutable and holds no
// balance, so it can be kept for as long as Matches. Its methods do nothing for a kind without a quota.
type Client struct {
	accounts       *Accounts
	table          *metadata.Quotas
	user, clientID string
	limits         [IPConnections]limit
}

// Client finds the quotas of a client. For each kind the most specific entity that sets it applies.
// Clients share a bucket if they agree in the components that this entity has: a default gives
// each user or client id a bucket of its own.
func (a *Accounts) Client(table *metadata.Quotas, user, clientID string) *Client {
	c := &Client{accounts: a, table: table, user: user, clientID: clientID}
	byDefault, absent := Name(nil), metadata.QuotaName{}
	for _, u := range [...]metadata.QuotaName{Name(&user), byDefault, absent} {
		for _, id := range [...]metadata.QuotaName{Name(&clientID), byDefault, absent} {
			values := table.Of(metadata.QuotaEntity{User: u, ClientID: id})
			var sharers metadata.QuotaEntity
			if u != absent {
				sharers.User = Name(&user)
			}
			if id != absent {
				sharers.ClientID = Name(&clientID)
			}
			for kind := range Kind(len(c.limits)) {
				if rate := values[kind.Key()]; rate > 0 && c.limits[kind].rate == 0 {
					c.limits[kind] = limit{maphash.Comparable(a.seed, sharers), rate}
				}
			}
		}
	}
	return c
}

// Matches reports whether c is what Accounts.Client returns for the same arguments.
func (c *Client) Matches(table *metadata.Quotas, user, clientID string) bool {
	return c.table == table && c.user == user && c.clientID == clientID
}

// Has reports whether the client has a quota of a kind.
func (c *Client) Has(kind Kind) bool { return c.limits[kind].rate > 0 }

// Charge counts what the client has used, and returns how long it has to wait to be within its
// quota again. With an amount of 0 it only returns the delay.
func (c *Client) Charge(kind Kind, amount int) time.Duration {
	if !c.Has(kind) {
		return 0
	}
	return c.limits[kind].delay(c.accounts.charge(kind, c.limits[kind], float64(amount)))
}

// ChargeTime is Charge for request_percentage. The delay is at most one sample of the window, as
// in Kafka: a pause of the broker must not lock a client out.
func (c *Client) ChargeTime(worked time.Duration) time.Duration {
	if !c.Has(Request) {
		return 0
	}
	l := c.limits[Request]
	return min(l.delay(c.accounts.charge(Request, l, 100*worked.Seconds())), c.accounts.window.Size)
}

// TryCharge counts amount only if the client is not in debt, and otherwise returns the delay.
func (c *Client) TryCharge(kind Kind, amount int) (delay time.Duration, ok bool) {
	if !c.Has(kind) {
		return 0, true
	}
	a, l := c.accounts, c.limits[kind]
	balance, ok := a.ledgers[kind].take(l, float64(amount), 0, time.Since(a.start))
	if ok {
		return 0, true
	}
	return l.delay(balance), false
}

// fetchShare is the part of a sample's bytes, a quarter, that a fetch may always return.
const fetchShare = 4

// FetchAllowance returns how long the client has to wait before it may fetch, and how many bytes a
// fetch should return at most: what it has saved up, so that the next delay is short.
func (c *Client) FetchAllowance() (delay time.Duration, bytes int32) {
	if !c.Has(Fetch) {
		return 0, math.MaxInt32
	}
	l := c.limits[Fetch]
	balance := c.accounts.charge(Fetch, l, 0)
	least := l.rate * c.accounts.window.Size.Seconds() / fetchShare
	return l.delay(balance), int32(min(max(balance, least, 1), math.MaxInt32))
}

// Millis rounds a delay up to the throttle time of a response.
func Millis(delay time.Duration) int32 {
	return int32((max(delay, 0) + time.Millisecond - 1) / time.Millisecond)
}
