package broker

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/handler"
	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// auditFlushTimeout is how long a node that stops waits for the audit topic.
const auditFlushTimeout = 2 * time.Second

// watchAudit is the first step of Start, so that the audit log is closed last.
func (n *node) watchAudit(context.Context) error {
	if r := n.monitor.registry; r != nil {
		r.WatchAudit(n.audit)
	}
	n.onStop(func(context.Context) error { n.audit.Close(); return nil })
	return nil
}

// copyAudit has events written to audit.topic. On a broker it is the step before clients are
// served, so that it ends after their last request.
func (b *Broker) copyAudit(context.Context) error {
	if b.cfg.Audit.Topic == "" {
		return nil
	}
	stop := b.audit.CopyTo(handler.AuditWriter{Handlers: b.handlers}.Write)
	b.onStop(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, auditFlushTimeout)
		defer cancel()
		stop(ctx)
		return nil
	})
	// This tells readers where the topic may lack what a crash left in the queue.
	b.audit.Record(audit.Event{Type: audit.Change, Outcome: audit.Succeeded, Operation: "start", Resource: fmt.Sprint("node:", b.cfg.NodeID)})
	return nil
}

// newAuditClient returns the way from a controller-only node to the leader of the audit topic.
func (b *Broker) newAuditClient() *peer.Client {
	client := peer.NewClient(peer.ClientConfig{
		Local: b.identity, Dial: b.dialAuditLeader, RequestsMax: requestsMax, QueueBytesMax: requestBytesMax,
		ResponseBytesMax: responseBytesMax, Logger: b.deps.Logger,
	})
	b.onStop(func(context.Context) error { client.Close(); return nil })
	return client
}

// dialAuditLeader reaches a broker. A controller-only node has no listener in common with brokers:
// it uses the stores of its controller listener, and the broker's first listener if it names none.
func (b *Broker) dialAuditLeader(ctx context.Context, node ids.NodeID) (net.Conn, error) {
	known, ok := b.metadata.Image().Broker(node)
	if !ok {
		return nil, fmt.Errorf("broker %d is not registered", node)
	}
	for _, e := range known.Endpoints {
		if name := b.cfg.Audit.Listener; name != "" && name != e.Listener {
			continue
		}
		to := route{address: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))}
		if usesTLS(e) {
			if to.tls = b.certificates[b.cfg.ControllerListenerName()]; to.tls == nil {
				return nil, fmt.Errorf("the listener %s of broker %d uses TLS, so the controller listener must too", e.Listener, node)
			}
		}
		conn, err := b.nodes.connect(ctx, to)
		if err == nil && to.tls == nil && b.cfg.Audit.Listener == "" && slices.ContainsFunc(known.Endpoints, usesTLS) {
			b.deps.Logger.Warn("writing audit events over an unencrypted listener; name one with TLS in inter.broker.listener.name", "broker", node, "listener", e.Listener)
		}
		return conn, err
	}
	return nil, fmt.Errorf("broker %d has no listener %s, which is this node's inter.broker.listener.name", node, b.cfg.Audit.Listener)
}
