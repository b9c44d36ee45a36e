package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/undelete"
)

// Voter is one member of the controller quorum.
type Voter struct {
	ID   ids.NodeID
	Host string
	Port int32
}

// Address returns HOST:PORT as package net takes it.
func (v Voter) Address() string {
	return net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))
}

func (v Voter) String() string { return strconv.Itoa(int(v.ID)) + "@" + v.Address() }

// parseVoters reads ID@HOST:PORT elements.
func parseVoters(list []string) ([]Voter, error) {
	var voters []Voter
	for _, e := range list {
		id, address, ok := strings.Cut(e, "@")
		n, err := strconv.ParseInt(id, 10, 32)
		if !ok || err != nil || n < 0 {
			return nil, fmt.Errorf("%q is not ID@HOST:PORT", e)
		}
		host, port, err := splitHostPort(address)
		if err != nil || host == "" || port > 65535 {
			return nil, fmt.Errorf("%q is not ID@HOST:PORT", e)
		}
		voters = append(voters, Voter{ID: ids.NodeID(n), Host: host, Port: port})
	}
	return voters, nil
}

// checkVoters judges the voters of a cluster of several nodes. An even number of them stands no more failures
// than one fewer, and a decision takes longer.
func checkVoters(voters []Voter) error {
	if n := len(voters); n != 1 && n != 3 && n != 5 {
		return fmt.Errorf("it lists %d voters; list one, three or five", len(voters))
	}
	for i, v := range voters {
		if v.Port == 0 || isAny(v.Host) {
			return fmt.Errorf("%s is not a reachable address; use a host and port that the other nodes can connect to", v)
		}
		if err := settings.CheckHost(v.Host); err != nil {
			return fmt.Errorf("%s: %w", v, err)
		}
		for _, other := range voters[:i] {
			if v.ID == other.ID {
				return fmt.Errorf("node %d is listed twice, as %s and %s; each voter needs a unique node id", v.ID, other, v)
			}
			if v.Address() == other.Address() {
				return fmt.Errorf("%s and %s have the same address; each voter needs a unique address", other, v)
			}
		}
	}
	return nil
}

// Roles is what a node is: process.roles.
type Roles struct{ Broker, Controller bool }

func (r Roles) String() string {
	switch {
	case !r.Controller:
		return "broker"
	case !r.Broker:
		return "controller"
	}
	return "broker,controller"
}

// Lone reports whether this node is a whole cluster that is closed to other nodes: a broker and its
// only controller, which neither listens for other nodes nor dials them.
func (b *Broker) Lone() bool {
	return b.Roles.Broker && b.Roles.Controller && len(b.Voters) == 1 && !b.Join && !b.OpenToNodes
}

const joinSetting = "controller.quorum.join"

// resolveVoters fills Voters (Java: KafkaConfig.validateValues): a controller is one of them, and a broker alone is none.
func (b *Broker) resolveVoters() error {
	const name = "controller.quorum.voters"
	voters, err := parseVoters(b.values.list(name))
	if err == nil && (len(voters) > 1 || len(voters) == 1 && (b.Join || b.OpenToNodes || !b.Roles.Broker || !b.Roles.Controller)) {
		err = checkVoters(voters)
	}
	self := slices.ContainsFunc(voters, func(v Voter) bool { return v.ID == b.NodeID })
	switch {
	case err != nil:
		return b.problem(name, "%v", err)
	case !b.Roles.Controller && self:
		return b.problem(name, "node %d is listed as a voter, but process.roles is broker; give this node another node.id, or add the controller role", b.NodeID)
	case !b.Roles.Controller || b.Join:
	case len(voters) == 1 && !self:
		return b.problem(name, "the voter is node %d and this is node.id=%d; both must be the same", voters[0].ID, b.NodeID)
	case len(voters) > 1 && !self:
		return b.problem(name, "this is node.id=%d, which is not a voter, but process.roles is %s; a controller must be a voter: set node.id to the id of a voter, or process.roles to broker, or start it with --join", b.NodeID, b.Roles)
	case len(voters) == 0:
		voters = []Voter{{ID: b.NodeID}}
	}
	b.Voters = voters
	return nil
}

// resolveBootstrap fills Bootstrap for a broker that finds its controllers by their addresses alone.
func (b *Broker) resolveBootstrap() error {
	const voters = "controller.quorum.voters"
	name := "controller.quorum.bootstrap.servers"
	if b.Join {
		name = joinSetting
	}
	list := b.values.list(name)
	for _, e := range list {
		if host, port, err := splitHostPort(e); err != nil || host == "" || port > 65535 {
			return b.problem(name, "%q is not HOST:PORT", e)
		}
	}
	switch named := len(b.values.list(voters)); {
	case b.Join:
		b.Bootstrap = list
		return b.checkBootstrapAddresses(name)
	case b.Roles.Controller && len(list) > 1 && named < 2:
		return b.problem(name, "it lists several controllers; also list them in controller.quorum.voters, as ID@HOST:PORT")
	case !b.Roles.Controller && len(list) == 0 && named == 0:
		return b.problem(voters, "a broker needs the addresses of its controllers; list all of them here as ID@HOST:PORT, or some in controller.quorum.bootstrap.servers as HOST:PORT")
	case !b.Roles.Controller && named == 0:
		b.Bootstrap = list
		return b.checkBootstrapAddresses(name)
	}
	return nil
}

// checkBootstrapAddresses requires one address that can work, which is enough to find the others,
// and warns of the rest.
func (b *Broker) checkBootstrapAddresses(name string) error {
	var errs []error
	for _, address := range b.Bootstrap {
		host, port, _ := splitHostPort(address)
		err := settings.CheckHost(host)
		if port == 0 {
			err = errors.New("port 0 cannot be connected to; use the port of the controller's listener")
		}
		if err != nil {
			errs = append(errs, b.problem(name, "%q: %v", address, err))
		}
	}
	if len(errs) == len(b.Bootstrap) {
		return errors.Join(errs...)
	}
	for _, err := range errs {
		b.Warnings = append(b.Warnings, err.Error())
	}
	return nil
}

// checkSoleController wants a controller that is told one address and no voters to be at that address. Anywhere else is another
// controller, and this one would begin a cluster of its own beside it.
func (b *Broker) checkSoleController() error {
	const name = "controller.quorum.bootstrap.servers"
	list := b.values.list(name)
	if !b.Roles.Controller || b.Join || len(list) != 1 || len(b.values.list("controller.quorum.voters")) > 0 {
		return nil
	}
	host, port, err := splitHostPort(list[0])
	if err != nil || host == "" || len(b.Listeners)+len(b.ControllerListeners) == 0 { // which is told elsewhere
		return nil
	}
	if b.hasControllerAt(host, port) {
		return nil
	}
	return b.problem(name, "%s is not an address of this node's controller listener; also list all controllers in controller.quorum.voters, as ID@HOST:PORT", list[0])
}

// hasControllerAt tells whether an address is one of this node's listeners for controllers, as it listens or as it is advertised.
func (b *Broker) hasControllerAt(host string, port int32) bool {
	advertised, _ := parseListeners(b.values.list("advertised.listeners"))
	for _, l := range b.ControllerListeners {
		isOwn := func(a Listener) bool { return a.Name == l.Name && a.Port == port && strings.EqualFold(a.Host, host) }
		if isOwn(l) || slices.ContainsFunc(advertised, isOwn) {
			return true
		}
		if l.Port != port {
			continue
		}
		everywhere := l.Host == "" || isAny(l.Host)
		ofClients := func(a Listener) bool { return strings.EqualFold(a.Host, host) }
		if settings.IsLoopback(host) && settings.IsLoopback(l.Host) || everywhere && (isThisMachine(host) || slices.ContainsFunc(advertised, ofClients)) {
			return true
		}
	}
	return false
}

// isThisMachine tells whether host is the name or an address of this machine, without asking a name server.
func isThisMachine(host string) bool {
	if name, err := os.Hostname(); settings.IsLoopback(host) || err == nil && strings.EqualFold(name, host) {
		return true
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	own, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(own, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == ip
	})
}

// resolveCluster fills what a node needs to be one of several, and judges it where there are several.
func (b *Broker) resolveCluster() error {
	b.HeartbeatInterval = milliseconds(b.values.number(heartbeatInterval))
	b.SessionTimeout = milliseconds(b.values.number(sessionTimeout))
	secret := b.resolveSecret()
	if b.Lone() || len(b.Voters) == 0 && len(b.Bootstrap) == 0 { // or they are wrong, which is told elsewhere
		return secret
	}
	if secret == nil && b.Secret.IsZero() {
		if reason := b.accessControl(); reason == "" {
			secret = b.checkOnlyLoopback()
		} else if secret = b.requireSecret(reason); b.Lone() {
			return nil
		}
	}
	b.warnOfOneReplica()
	b.warnOfDeletedRetention()
	return errors.Join(b.checkControllerListener(), b.checkTimings(), secret)
}

// warnOfOneReplica is for who takes the file that Apache Kafka ships, which is for one node, to several.
func (b *Broker) warnOfOneReplica() {
	if b.inContainer && b.Roles.Controller && len(b.Voters) == 1 && !b.Join {
		return // most likely a single node, whose controller listener is open only by default
	}
	if b.Roles.Broker && b.OffsetsTopicReplicationFactor == 1 {
		b.Warnings = append(b.Warnings, b.problem("offsets.topic.replication.factor", "with 1 replica of "+OffsetsTopic+" consumer groups stall while a broker is down, "+
			"and lose their offsets if its disk fails; set it to 3 (2 for two brokers) on every broker, and if the topic exists already, run moldau topic alter "+OffsetsTopic+" -r 3").Error())
	}
}

// warnOfDeletedRetention is for a file whose value the controller never sees.
func (b *Broker) warnOfDeletedRetention() {
	if !b.Roles.Controller && b.values.number(undelete.RetentionConfig) > 0 {
		b.warn(b.problem(undelete.RetentionConfig, "it has no effect on a broker-only node; set it on the controllers, or with moldau config set cluster"))
	}
}

func (b *Broker) resolveSecret() error {
	const name = "cluster.secret.file"
	path := b.values.str(name)
	if path == "" {
		return nil
	}
	var err error
	if b.Secret, err = readSecret(onDisk(path)); err != nil {
		return b.problem(name, "%v", err)
	}
	return nil
}

// secretFileMax is more than a secret and the white space around it take.
const secretFileMax = 4 << 10

func readSecret(path string) (peer.Secret, error) {
	info, err := os.Stat(path) // opening a pipe would block
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%s does not exist; copy the file from another node or, on the first node, run: moldau secret new --out %[1]s", path)
		}
		return peer.Secret{}, err
	}
	if !info.Mode().IsRegular() {
		return peer.Secret{}, fmt.Errorf("%s is not a regular file", path)
	}
	// The group may read it: that is how a container that is not root's gets it.
	if mode := info.Mode().Perm(); mode&0o027 != 0 && runtime.GOOS != "windows" {
		return peer.Secret{}, fmt.Errorf("other users can read or modify %s (mode %04o); run: chmod 600 %s, "+
			"or, in a container, mount the secret with mode 0440 (Kubernetes: defaultMode: 0440, Docker Swarm: mode: 0440, Docker Compose: the mode of the file on the host)", path, mode, path)
	}
	content, err := settings.ReadLimited(path, secretFileMax)
	if err != nil {
		return peer.Secret{}, err
	}
	text, err := settings.DecodeText(content)
	if err != nil {
		return peer.Secret{}, fmt.Errorf("%s: %w", path, err)
	}
	secret, err := peer.ParseSecret(text)
	if err != nil {
		return peer.Secret{}, fmt.Errorf("%s: %w; copy the file from another node", path, err)
	}
	return secret, nil
}

// checkOnlyLoopback is the rule for nodes without a secret: they trust whoever reaches them, so nobody on
// another machine may. In a container it is only a warning.
func (b *Broker) checkOnlyLoopback() error {
	var outside string
	for _, v := range b.Voters {
		if v.Host != "" && !settings.IsLoopback(v.Host) {
			outside = "the voter " + v.String()
		}
	}
	for _, address := range b.Bootstrap {
		if host, _, _ := splitHostPort(address); !settings.IsLoopback(host) {
			outside = "the controller " + address
		}
	}
	for _, l := range slices.Concat(b.Listeners, b.ControllerListeners) {
		if !settings.IsLoopback(l.Host) {
			outside = "the listener " + l.String()
		}
	}
	if outside == "" {
		return nil
	}
	if b.inContainer {
		b.Warnings = append(b.Warnings, "cluster.secret.file is not set, so anyone who can reach this node can act as a node of its cluster; "+
			"keep the container's network private, or mount a file from moldau secret new on every node and set KAFKA_CLUSTER_SECRET_FILE")
		return nil
	}
	return b.problem("cluster.secret.file", "it must be set, because %s is not on a loopback address and nodes without a secret do not authenticate each other; "+
		"run: moldau secret new --out cluster.secret, and copy that file to every node", outside)
}

// checkControllerListener wants the other nodes to find a controller where they were told that it is.
func (b *Broker) checkControllerListener() error {
	self := slices.IndexFunc(b.Voters, func(v Voter) bool { return v.ID == b.NodeID })
	if self < 0 || b.Voters[self].Host == "" {
		if b.Roles.Broker && b.Roles.Controller && len(b.values.list("controller.listener.names")) == 0 {
			return b.problem("controller.listener.names", "it must name a listener for the other nodes; add the line controller.listener.names=CONTROLLER, "+
				"and CONTROLLER://HOST:9093 to listeners, or set process.roles=broker on a node that joins as a broker only")
		}
		return nil // a broker alone, or a controller whose address is in the files of others only
	}
	port := b.Voters[self].Port
	switch {
	case len(b.values.list("controller.listener.names")) == 0:
		return b.problem("controller.listener.names", "it must name a listener for the other voters; add the line controller.listener.names=CONTROLLER, and CONTROLLER://HOST:%d to listeners", port)
	case len(b.ControllerListeners) > 0 && !slices.ContainsFunc(b.ControllerListeners, func(l Listener) bool { return l.Port == port }):
		b.Warnings = append(b.Warnings, b.problem("controller.quorum.voters", "other nodes will connect to this node as %s, but %s has a different port; "+
			"this works only if one port is mapped to the other", b.Voters[self], b.ControllerListeners[0]).Error())
	}
	return nil
}

// checkTimings wants a broker that is well never to be taken for silent.
func (b *Broker) checkTimings() error {
	if b.HeartbeatInterval >= b.SessionTimeout {
		return b.problem(heartbeatInterval, "it must be less than broker.session.timeout.ms, which is %d, or every broker would be fenced between two heartbeats",
			b.SessionTimeout.Milliseconds())
	}
	return nil
}
