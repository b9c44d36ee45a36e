package broker

import (
	"cmp"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// goneAfter is how long a node may not be reached, after a connection with it has ended, until it is taken for gone.
	goneAfter = 200 * time.Millisecond
	// probePause is between two attempts to reach it.
	probePause = 20 * time.Millisecond
	// keptFor is how long a node has to keep a connection to be taken for one that runs.
	keptFor = 100 * time.Millisecond
)

// probe calls gone if connections to a node come to nothing for goneAfter and the last is refused: its process has ended. Where they get no answer
// the network may be why, and clients may reach the node: it counts on its session (lifecycle.counts).
func (n *nodes) probe(address string, gone func()) {
	if n.probes.ctx.Err() != nil {
		return
	}
	n.probes.Go(func() {
		for began := time.Now(); ; time.Sleep(probePause) {
			got := n.knock(address)
			if got == taken || got == unanswered || n.probes.ctx.Err() != nil {
				return
			}
			if time.Since(began) > goneAfter {
				if got == refused {
					gone()
				}
				return
			}
		}
	})
}

// knocked is what becomes of a connection to a node.
type knocked int

const (
	taken      knocked = iota // and kept: the node is there
	dropped                   // its process is ending, or has as many as it may
	refused                   // no process listens
	unanswered                // the network may be why
)

func (n *nodes) knock(address string) knocked {
	ctx, cancel := context.WithTimeout(n.probes.ctx, goneAfter)
	defer cancel()
	conn, err := n.dialer(ctx, "tcp", address)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return refused
	case err != nil:
		return unanswered
	}
	defer conn.Close()
	if err := conn.SetReadDeadline(time.Now().Add(keptFor)); err != nil {
		return dropped
	}
	// A node says nothing before it has got a hello or a request.
	if _, err = conn.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return taken
	}
	return dropped
}

// encounters are where brokers were reached that are no controllers. Nothing else says that they can be reached from here: a controller needs no way to
// clients' listeners, which may be behind a firewall or advertised as localhost. Only where a process has answered does a refusal say that it has ended.
type encounters struct {
	sync.Mutex // leaf
	at         map[ids.NodeID]encounter
	due        bool // brokers are about to be looked for
}

// encounter is one process of a broker.
type encounter struct {
	epoch   int64
	address string // "" where it has not been reached
}

// meet finds out where brokers are reached, a moment later: more may have changed by then.
func (n *nodes) meet(img func() *metadata.Image) {
	n.met.Lock()
	defer n.met.Unlock()
	if n.met.due || n.probes.ctx.Err() != nil {
		return
	}
	n.met.due = true
	n.probes.Go(func() {
		if !n.pause(goneAfter) {
			return
		}
		n.met.Lock()
		n.met.due = false
		n.met.Unlock()
		now := img()
		self, _ := now.Broker(n.local().Identity.Node)
		for broker := range now.Brokers() {
			_, controller := n.book.certain(broker.ID)
			if !controller && broker != self && !broker.Fenced && n.isNew(broker) {
				n.probes.Go(func() { n.lookFor(broker, n.routes(broker, self)) })
			}
		}
	})
}

// pause returns false where the node stops meanwhile.
func (n *nodes) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-n.probes.ctx.Done():
		return false
	}
}

// isNew tells once of each process of a broker that it is to be looked for.
func (n *nodes) isNew(broker *metadata.Broker) bool {
	n.met.Lock()
	defer n.met.Unlock()
	if last, known := n.met.at[broker.ID]; known && last.epoch == broker.Epoch {
		return false
	}
	if n.met.at == nil {
		n.met.at = make(map[ids.NodeID]encounter)
	}
	n.met.at[broker.ID] = encounter{epoch: broker.Epoch}
	return true
}

// lookedFor is how long a broker is looked for.
const lookedFor = time.Minute

// routes returns where a broker says that it is reached, without what self, which may be nil, says too: that is localhost.
// A TLS listener is tried with this node's stores of the same name, or else with those for controllers.
func (n *nodes) routes(broker, self *metadata.Broker) (all []route) {
	avoidPlaintext := n.controllerTLS != nil && slices.ContainsFunc(broker.Endpoints, usesTLS)
	for _, e := range broker.Endpoints {
		if avoidPlaintext && !usesTLS(e) { // whoever takes over a connection after its handshake acts as this node
			continue
		}
		own := func(o metadata.Endpoint) bool { return o.Host == e.Host && o.Port == e.Port }
		if self != nil && slices.ContainsFunc(self.Endpoints, own) {
			continue
		}
		to := route{address: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))}
		if usesTLS(e) {
			if to.tls = cmp.Or(n.certificates[e.Listener], n.controllerTLS); to.tls == nil {
				continue
			}
		}
		all = append(all, to)
	}
	return all
}

// lookFor notes at which of some addresses a process of a broker is reached, if it is in time.
func (n *nodes) lookFor(broker *metadata.Broker, routes []route) {
	for wait := goneAfter; wait < lookedFor; wait *= 2 {
		for _, to := range routes {
			if !n.isAt(to, broker.ID) {
				continue
			}
			n.met.Lock()
			if n.met.at[broker.ID].epoch == broker.Epoch {
				n.met.at[broker.ID] = encounter{broker.Epoch, to.address}
			}
			n.met.Unlock()
			return
		}
		if !n.pause(wait) {
			return
		}
	}
}

// isAt tells whether it is that broker who answers at an address, which may be another one's here, as localhost is.
func (n *nodes) isAt(to route, broker ids.NodeID) bool {
	ctx, cancel := context.WithTimeout(n.probes.ctx, time.Second)
	defer cancel()
	return n.greet(ctx, to, broker, peer.ChannelBroker) == nil
}

// addressOf returns where this process of a broker was reached, "" where it was not.
func (n *nodes) addressOf(broker *metadata.Broker) string {
	if address, controller := n.book.certain(broker.ID); controller {
		return address
	}
	n.met.Lock()
	defer n.met.Unlock()
	if last := n.met.at[broker.ID]; last.epoch == broker.Epoch {
		return last.address
	}
	return ""
}

// nodeGone looks whether a node is still there whose connection has ended.
func (c *controllerRole) nodeGone(from peer.Identity) {
	if c.quorum.Status().Leader == c.cfg.NodeID {
		c.probeBroker(from.Node)
	}
}

// probeBrokers has a new controller look at once which brokers are there.
func (c *controllerRole) probeBrokers(img *metadata.Image) {
	for broker := range img.Brokers() {
		if !broker.Fenced && broker.ID != c.cfg.NodeID {
			c.probeBroker(broker.ID)
		}
	}
}

// probeBroker has the controller fence a broker whose process has ended, unless it registers anew meanwhile. One that was never reached from here
// counts on its session.
func (c *controllerRole) probeBroker(node ids.NodeID) {
	registered, known := c.metadata.Image().Broker(node)
	if !known || c.nodes == nil {
		return
	}
	if address := c.nodes.addressOf(registered); address != "" {
		c.nodes.probe(address, func() { c.controller.BrokerGone(node, registered.Epoch) })
	}
}
