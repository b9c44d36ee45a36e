package broker

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/console"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/security/auth"
)

// consoleSeedsMax bounds the bootstrap addresses of the console's clients.
const consoleSeedsMax = 3

// newConsole returns the web console, which is a Kafka client of the listener that the configuration
// has chosen. It gets nothing of the node's identity.
func (b *brokerRole) newConsole() (*console.Console, error) {
	cfg, endpoints := &b.cfg.Console, b.endpoints()
	httpHost, _, _ := net.SplitHostPort(b.cfg.HTTP.Address) // package config has checked it
	var hosts []string
	if httpHost != "" {
		hosts = append(hosts, httpHost)
	}
	for _, e := range endpoints {
		hosts = append(hosts, e.Host)
	}
	own, protocol := addressOf(endpoints, cfg.Listener), b.cfg.Protocol(cfg.Listener)
	cluster := console.Cluster{
		Brokers: func() []string { return b.consoleSeeds(own) },
		Dial:    b.consoleDialer(own),
		UseTLS:  protocol.TLS(),
		Login:   protocol.SASL(),

		UserClaim: b.cfg.SASL[cfg.Listener].OAuth.SubjectClaim,
	}
	for _, mechanism := range []string{auth.ScramSHA512, auth.ScramSHA256, auth.Plain} {
		if slices.Contains(b.cfg.SASL[cfg.Listener].Mechanisms, mechanism) {
			cluster.PasswordMechanisms = append(cluster.PasswordMechanisms, mechanism)
		}
	}
	if cfg.Client != nil {
		cluster.TLS = cfg.Client.TLSConfig
	} else if protocol.TLS() {
		cluster.TLS = b.certificates[cfg.Listener].AnonymousClient
	}
	return console.New(console.Config{
		ConsoleOptions: cfg.ConsoleOptions, RegistryURLs: b.cfg.SchemaRegistry.URLs, RegistryCAFile: b.cfg.SchemaRegistry.CAFile, OwnHosts: hosts,
		Version: b.deps.Version, Logger: b.deps.Logger, Cluster: cluster, MaskingFile: cfg.MaskingFile,
	})
}

// addressOf returns the HOST:PORT of a listener, or "".
func addressOf(endpoints []metadata.Endpoint, listener string) string {
	for _, e := range endpoints {
		if e.Listener == listener {
			return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
		}
	}
	return ""
}

// consoleSeeds returns the addresses of brokers that are not fenced, this one first. It may be called
// on any goroutine, from the time that HTTP is served.
func (b *brokerRole) consoleSeeds(own string) (seeds []string) {
	now := phase(b.monitor.phase.Load())
	if now == phaseOpening { // b.metadata may not be set
		return []string{own}
	}
	for broker := range b.metadata.Image().Brokers() {
		switch address := addressOf(broker.Endpoints, b.cfg.Console.Listener); {
		case address == "" || broker.Fenced:
		case broker.ID != b.cfg.NodeID:
			seeds = append(seeds, address)
		case now == phaseServing:
			seeds = slices.Insert(seeds, 0, own)
		}
	}
	if len(seeds) == 0 {
		return []string{own}
	}
	return seeds[:min(len(seeds), consoleSeedsMax)]
}

// consoleDialer reaches this broker where it listens. Its advertised address may work only from
// outside, as with a container's published port.
func (b *brokerRole) consoleDialer(own string) func(context.Context, string, string) (net.Conn, error) {
	i := slices.IndexFunc(b.cfg.Listeners, func(l config.Listener) bool { return l.Name == b.cfg.Console.Listener })
	local := b.cfg.Listeners[i]
	if addr, _ := netip.ParseAddr(local.Host); local.Host == "" || addr.IsUnspecified() {
		local.Host = "127.0.0.1"
	}
	address := local.Address()
	if local.Port == 0 { // checkListeners has opened it
		_, port, _ := net.SplitHostPort(b.listeners[i].Addr().String())
		address = net.JoinHostPort(local.Host, port)
	}
	dial := b.deps.Dial
	if dial == nil {
		dial = sockets.Dial
	}
	return func(ctx context.Context, network, to string) (net.Conn, error) {
		if to == own {
			to = address
		}
		return dial(ctx, network, to)
	}
}
