package api

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// A peerSet is a circuit breaker between a caller's shared client and the brokers. Without it, each
// step of a request would wait for a hung broker until its own timeout.
type peerSet struct {
	seeds     []string
	dialer    dialFunc
	newClient func(...kgo.Opt) (*kgo.Client, error)

	mu    sync.Mutex
	peers map[string]*peer // by address
	live  []string         // the addresses of the brokers that were not fenced at the last survey
}

// A peer is one address. Its fields are guarded by peerSet.mu.
type peer struct {
	prober  *kgo.Client // has its own connection, so that a probe never queues behind a slow request
	running *probe
	silent  bool                   // it missed a survey's deadline, and no probe has succeeded since
	conns   map[*peerConn]struct{} // of the shared client
}

// A probe is one request for the list of brokers. Concurrent surveys share it.
type probe struct {
	address string
	done    chan struct{} // closed when the fields below are set
	members []kmsg.DescribeClusterResponseBroker
	cluster string // its id
	err     error
}

// newPeerSet takes the seeds and the dialer, which includes TLS, from the options of newClient.
func newPeerSet(newClient func(...kgo.Opt) (*kgo.Client, error)) (*peerSet, error) {
	model, err := newClient()
	if err != nil {
		return nil, err
	}
	defer model.Close()
	s := &peerSet{dialer: model.OptValue(kgo.Dialer).(dialFunc), newClient: newClient, peers: map[string]*peer{}}
	for _, seed := range model.OptValue(kgo.SeedBrokers).([]string) {
		if _, _, err := net.SplitHostPort(seed); err != nil {
			seed = net.JoinHostPort(strings.Trim(seed, "[]"), "9092") // as the client does
		}
		s.seeds = append(s.seeds, seed)
	}
	return s, nil
}

// peer needs s.mu.
func (s *peerSet) peer(address string) *peer {
	if s.peers[address] == nil {
		s.peers[address] = &peer{conns: map[*peerConn]struct{}{}}
	}
	return s.peers[address]
}

func (s *peerSet) addresses() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.seeds, s.live)
}

func (s *peerSet) remember(live []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live = live
}

// probe returns the running probe of an address, which it starts if necessary, and whether the
// address is cut off.
func (s *peerSet) probe(address string) (_ *probe, silent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	peer := s.peer(address)
	if peer.running != nil {
		return peer.running, peer.silent
	}
	p := &probe{address: address, done: make(chan struct{})}
	if peer.prober == nil {
		if peer.prober, p.err = s.newClient(kgo.SeedBrokers(address)); p.err != nil {
			close(p.done)
			return p, false
		}
	}
	peer.running = p
	go s.run(p, peer, peer.prober.SeedBrokers()[0])
	return p, peer.silent
}

// run outlives the request that started it, so that a slow broker is let back in.
func (s *peerSet) run(p *probe, peer *peer, broker *kgo.Broker) {
	defer close(p.done)
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	resp, err := admin.DescribeMembers(ctx, broker)
	if err != nil && ctx.Err() == nil { // the connection may date from before a restart
		resp, err = admin.DescribeMembers(ctx, broker)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if peer.running, p.err = nil, err; err == nil {
		peer.silent, p.members, p.cluster = false, resp.Brokers, resp.ClusterID
	}
}

// cutOff closes the shared client's connections to an address whose probe is still running, and
// rejects new ones.
func (s *peerSet) cutOff(address string) {
	s.mu.Lock()
	var conns []*peerConn
	if peer := s.peer(address); peer.running != nil {
		peer.silent, conns = true, slices.Collect(maps.Keys(peer.conns))
	}
	s.mu.Unlock()
	for _, conn := range conns {
		conn.Close()
	}
}

// dial is the dialer of the shared client.
func (s *peerSet) dial(ctx context.Context, network, address string) (net.Conn, error) {
	s.mu.Lock()
	peer := s.peer(address)
	silent := peer.silent
	s.mu.Unlock()
	if silent { // after an error of this type, the client turns to another broker instead of retrying
		return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New(address + " does not respond")}
	}
	inner, err := s.dialer(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := &peerConn{inner, s, peer}
	s.mu.Lock()
	defer s.mu.Unlock()
	peer.conns[conn] = struct{}{}
	return conn, nil
}

// close ends the probes. No survey may run or follow.
func (s *peerSet) close() {
	s.mu.Lock()
	peers := slices.Collect(maps.Values(s.peers))
	s.mu.Unlock()
	for _, peer := range peers {
		if peer.prober != nil {
			peer.prober.Close()
		}
	}
}

type peerConn struct {
	net.Conn
	set  *peerSet
	peer *peer
}

func (c *peerConn) Close() error {
	c.set.mu.Lock()
	delete(c.peer.conns, c)
	c.set.mu.Unlock()
	return c.Conn.Close()
}
