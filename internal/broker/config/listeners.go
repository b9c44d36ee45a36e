package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

var securityProtocols = []string{string(Plaintext), string(SSL), string(SASLPlaintext), string(SASLSSL)}

// parseListeners reads NAME://HOST:PORT elements (Java: SocketServerConfigs.listenerListToEndPoints).
func parseListeners(list []string) ([]Listener, error) {
	var listeners []Listener
	for _, e := range list {
		name, address, ok := strings.Cut(e, "://")
		host, port, err := splitHostPort(address)
		if !ok || name == "" || err != nil || port > 65535 || strings.ContainsAny(host, "/@ ") {
			return nil, fmt.Errorf("%q is not NAME://HOST:PORT", e)
		}
		listeners = append(listeners, Listener{Name: strings.ToUpper(name), Host: host, Port: port})
	}
	return listeners, nil
}

// workingListeners returns the listeners of a setting whose hosts can work. Any other is an error
// if this node depends on it, and a warning if not.
func (b *Broker) workingListeners(name string, given []Listener, needed func(Listener) bool) ([]Listener, error) {
	var working []Listener
	for _, l := range given {
		switch err := settings.CheckHost(l.Host); {
		case err == nil:
			working = append(working, l)
		case needed(l):
			return nil, b.problem(name, "%q: %v", l.Name+"://"+l.Host+":"+strconv.Itoa(int(l.Port)), err)
		default:
			b.warn(b.problem(name, "the address of the listener %s is not used, and cannot work: %v", l.Name, err))
		}
	}
	return working, nil
}

// advertisedListeners parses advertised.listeners, in which a listener's first address counts.
func (b *Broker) advertisedListeners(controllers []string) ([]Listener, error) {
	const name = "advertised.listeners"
	given, err := parseListeners(b.values.list(name))
	if err != nil {
		return nil, b.problem(name, "%v", err)
	}
	var distinct []Listener
	for _, l := range given {
		switch at := slices.IndexFunc(distinct, func(d Listener) bool { return d.Name == l.Name }); {
		case at < 0:
			distinct = append(distinct, l)
		case l != distinct[at]:
			b.warn(b.problem(name, "%s and %s have the same listener name, and only the first is advertised; "+
				"remove one, or add a listener with another name and port for it", distinct[at], l))
		}
	}
	return b.workingListeners(name, distinct, func(l Listener) bool {
		if slices.Contains(controllers, l.Name) {
			return b.Roles.Controller && (!b.Roles.Broker || b.Join || b.OpenToNodes) // or else the voters name it
		}
		return b.Roles.Broker
	})
}

// resolveListeners fills the listeners (Java: AbstractKafkaConfig and KafkaConfig.validateValues).
func (b *Broker) resolveListeners() error {
	all, err := parseListeners(b.values.list("listeners"))
	if err == nil {
		err = checkDistinct(all)
	}
	if err != nil {
		return b.problem("listeners", "%v", err)
	}
	controllers := upper(b.values.list("controller.listener.names"))
	opened := func(l Listener) bool { return !b.Lone() || !slices.Contains(controllers, l.Name) }
	if _, err := b.workingListeners("listeners", all, opened); err != nil {
		return err
	}
	b.Listeners, b.ControllerListeners = nil, nil
	for _, l := range all {
		if slices.Contains(controllers, l.Name) {
			b.ControllerListeners = append(b.ControllerListeners, l)
		} else {
			b.Listeners = append(b.Listeners, l)
		}
	}
	if err := b.checkRoleListeners(controllers); err != nil {
		b.Listeners, b.ControllerListeners = nil, nil // what else is wrong with them does not matter
		return err
	}
	protocolErr := b.checkProtocols(all, controllers)
	advertised, err := b.advertisedListeners(controllers)
	b.resolveControllerAt(advertised)
	if err != nil || !b.Roles.Broker {
		return errors.Join(protocolErr, err)
	}
	return errors.Join(protocolErr, b.resolveAdvertised(advertised, controllers), b.resolveInterBroker())
}

// checkRoleListeners wants those listeners that the roles of the node need, and no others.
func (b *Broker) checkRoleListeners(controllers []string) error {
	const name = "controller.listener.names"
	switch {
	case b.Roles.Broker && len(b.Listeners) == 0:
		return b.problem("listeners", "it must include a client listener, one that is not in controller.listener.names")
	case !b.Roles.Controller && len(b.ControllerListeners) > 0:
		return b.problem("listeners", "%s is in controller.listener.names, but process.roles is broker; a broker-only node has no controller listener: remove it from listeners", b.ControllerListeners[0])
	case !b.Roles.Controller && len(controllers) == 0:
		return b.problem(name, "it must name the controller listener; add the line controller.listener.names=CONTROLLER")
	case !b.Roles.Controller:
		return nil
	case !b.Roles.Broker && len(b.ControllerListeners) == 0:
		return b.problem("listeners", "it must include a controller listener, one that is in controller.listener.names; set it to CONTROLLER://HOST:PORT, and controller.listener.names to CONTROLLER")
	case !b.Roles.Broker && len(b.Listeners) > 0:
		return b.problem("listeners", "%s is not in controller.listener.names, but process.roles is controller; a controller-only node has no client listener: remove it from listeners", b.Listeners[0])
	case len(controllers) > 0 && len(b.ControllerListeners) == 0:
		return b.problem(name, "%s is not in listeners; add %s://HOST:PORT there", controllers[0], controllers[0])
	}
	return nil
}

func upper(names []string) []string {
	for i := range names {
		names[i] = strings.ToUpper(names[i])
	}
	return names
}

// checkDistinct refuses a name or a port that stands twice; an IPv4 and an IPv6
// address may share a port (KIP-797).
func checkDistinct(all []Listener) error {
	for i, l := range all {
		for _, other := range all[:i] {
			if l.Name == other.Name && !(l.Port == other.Port && bothFamilies(l.Host, other.Host)) {
				return fmt.Errorf("%s is listed twice; each listener needs a unique name", l.Name)
			}
			if l.Port == other.Port && l.Port != 0 && !bothFamilies(l.Host, other.Host) {
				return fmt.Errorf("%s and %s have the same port; each listener needs a unique port", other, l)
			}
		}
	}
	return nil
}

func bothFamilies(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x.Is4() != y.Is4()
}

// checkProtocols finds the security protocol of every listener. Where no map is set, a
// controllers' listener that is no protocol's name is plaintext, as in Kafka.
func (b *Broker) checkProtocols(all []Listener, controllers []string) error {
	const name = "listener.security.protocol.map"
	b.protocols = make(map[string]Protocol)
	for _, e := range settings.SplitList(settings.TrimTrailingComma(b.values.str(name))) {
		listener, protocol, ok := strings.Cut(e, ":")
		listener, protocol = strings.ToUpper(strings.TrimSpace(listener)), strings.ToUpper(strings.TrimSpace(protocol))
		if !ok || listener == "" || !slices.Contains(securityProtocols, protocol) {
			return b.problem(name, "%q is not LISTENER:PROTOCOL with one of %s", e, strings.Join(securityProtocols, ", "))
		}
		b.protocols[listener] = Protocol(protocol)
	}
	for _, l := range all {
		protocol, ok := b.protocols[l.Name]
		if !ok && !b.values.explicit(name) && slices.Contains(controllers, l.Name) {
			protocol, ok = Plaintext, true
		}
		switch {
		case !ok:
			return b.problem(name, "it has no entry for the listener %s; add %s:PLAINTEXT", l.Name, l.Name)
		}
		b.protocols[l.Name] = protocol
	}
	return nil
}

func (b *Broker) resolveAdvertised(given []Listener, controllers []string) error {
	const name = "advertised.listeners"
	if !b.values.explicit(name) {
		for _, l := range b.Listeners {
			if isAny(l.Host) {
				l.Host = "" // every interface is no address that a client could dial
			}
			b.Advertised = append(b.Advertised, l)
		}
		return nil
	}
	b.Advertised = nil
	for _, l := range b.Listeners {
		at := slices.IndexFunc(given, func(g Listener) bool { return g.Name == l.Name })
		if at < 0 {
			continue // a listener that clients are not told of
		}
		if isAny(given[at].Host) {
			return b.problem(name, "%s is not a reachable address; use a host name or IP address that clients can connect to", given[at])
		}
		b.Advertised = append(b.Advertised, given[at])
	}
	for _, g := range given {
		known := slices.ContainsFunc(b.Listeners, func(l Listener) bool { return l.Name == g.Name })
		if !known && !slices.Contains(controllers, g.Name) {
			return b.problem(name, "%s is not in listeners; add it there or remove it here", g.Name)
		}
	}
	if len(b.Advertised) == 0 {
		return b.problem(name, "it has no client listener; add %s://HOST:PORT", b.Listeners[0].Name)
	}
	return nil
}

// resolveControllerAt finds the first listener of a controller in advertised.listeners.
func (b *Broker) resolveControllerAt(advertised []Listener) {
	if len(b.ControllerListeners) == 0 {
		return
	}
	for _, l := range advertised {
		if l.Name == b.ControllerListeners[0].Name && l.Host != "" && !isAny(l.Host) {
			b.ControllerAt = l
		}
	}
}

func isAny(host string) bool {
	addr, err := netip.ParseAddr(host)
	return err == nil && addr.IsUnspecified()
}

func (b *Broker) resolveInterBroker() error {
	const name = "inter.broker.listener.name"
	chosen := strings.ToUpper(b.values.str(name))
	advertised := func(l Listener) bool { return l.Name == chosen }
	switch {
	case chosen != "" && b.values.explicit("security.inter.broker.protocol"):
		return b.problem(name, "security.inter.broker.protocol is also set; remove one of the two")
	case chosen == "":
		chosen = b.values.str("security.inter.broker.protocol")
		if !slices.ContainsFunc(b.Advertised, advertised) && len(b.Advertised) == 1 {
			chosen = b.Advertised[0].Name
		}
	}
	if len(b.Advertised) > 0 && !slices.ContainsFunc(b.Advertised, advertised) {
		return b.problem(name, "%s is not advertised; use a listener from advertised.listeners", chosen)
	}
	const protocol = "security.inter.broker.protocol"
	if want := Protocol(b.values.str(protocol)); want != Plaintext && len(b.Advertised) > 0 && b.Protocol(chosen) != want {
		return b.problem(protocol, "brokers would connect over the listener %s, which uses %s; add a listener named %s that uses that protocol", chosen, b.Protocol(chosen), want)
	}
	b.InterBrokerListener = chosen
	return nil
}
