package broker

import (
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/quota"
)

// connectionQuotas is the broker's server.ConnectionQuotas.
type connectionQuotas struct {
	b *brokerRole

	mu     sync.Mutex
	table  *metadata.Quotas // that byHost was made from
	byHost map[string]int32 // connection_creation_rate, by address or host name
	byIP   connectionsByIP  // the same with names resolved
}

// ListenerMax implements server.ConnectionQuotas.
func (q *connectionQuotas) ListenerMax(listener string) int {
	connections, _ := q.b.current.Load().ListenerLimits(listener)
	return int(connections)
}

// Connect implements server.ConnectionQuotas. A connection that is rejected for its address does
// not count against the rates of the listener and the broker.
func (q *connectionQuotas) Connect(listener string, ip netip.Addr) (delay time.Duration, ok bool) {
	accounts, now := q.b.quotas, q.b.current.Load()
	if rate := q.rateOf(ip); rate > 0 {
		if delay, ok := accounts.ConnectFrom(ip, rate); !ok {
			accounts.NoteThrottle(quota.IPConnections, delay)
			return delay, false
		}
	}
	if _, rate := now.ListenerLimits(listener); rate != config.Unlimited {
		delay = accounts.Accept(listener, float64(rate))
	}
	if now.MaxConnectionRate != config.Unlimited && listener != q.b.protectedListener() {
		delay = max(delay, accounts.Accept("", float64(now.MaxConnectionRate)))
	}
	accounts.NoteThrottle(quota.Connections, delay)
	return delay, true
}

// rateOf returns the connection_creation_rate of an address, or 0 if it has none.
func (q *connectionQuotas) rateOf(ip netip.Addr) float64 {
	table := q.b.metadata.Image().Quotas()
	if table == nil || !ip.IsValid() {
		return 0
	}
	q.follow(table)
	if rate, ok := q.byIP.of(ip); ok {
		return float64(rate)
	}
	return table.Of(metadata.QuotaEntity{IP: quota.Name(nil)})[quota.IPConnections.Key()]
}

// follow takes over the rates of named addresses. Host names are resolved in the background.
func (q *connectionQuotas) follow(table *metadata.Quotas) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if table == q.table {
		return
	}
	byHost := make(map[string]int32)
	for entity, values := range table.All() {
		if entity.IP.Kind == metadata.QuotaNamed {
			byHost[entity.IP.Name] = int32(values[quota.IPConnections.Key()])
		}
	}
	if !maps.Equal(byHost, q.byHost) {
		q.byIP.set(byHost, quota.IPConnections.Key(), q.b.deps.Logger)
	}
	q.table, q.byHost = table, byHost
}

// protectedListener returns the listener that the broker-wide connection limits spare, or "".
func (b *brokerRole) protectedListener() string {
	if len(b.cfg.Listeners) > 1 {
		return b.cfg.InterBrokerListener
	}
	return ""
}
