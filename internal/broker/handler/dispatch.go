package handler

import (
	"bytes"

	"github.com/moldau/moldau/internal/broker/server"
)

// dispatcher is the server.Handler of one kind of listener.
type dispatcher struct {
	handlers *Handlers
	apis     *apiTable
}

// BrokerListener returns the handler for a broker's listeners (Java: KafkaApis).
func (h *Handlers) BrokerListener() server.Handler {
	return &dispatcher{handlers: h, apis: &brokerAPIs}
}

// ControllerListener returns the handler for a controller's listeners (Java: ControllerApis).
func (h *Handlers) ControllerListener() server.Handler {
	return &dispatcher{handlers: h, apis: &controllerAPIs}
}

// Policy implements server.Handler.
func (d *dispatcher) Policy(key, version int16, node bool) (server.Policy, bool) {
	a := d.apis.find(key, version)
	if a == nil || a.nodesOnly && !node {
		return server.Policy{}, false
	}
	frameBytesMax := a.frameBytesMax
	if !node {
		frameBytesMax = large().frameBytesMax(a)
	}
	return server.Policy{FrameBytesMax: frameBytesMax, Overlap: a.overlap, Batches: a.batches}, true
}

// Serve implements server.Handler.
func (d *dispatcher) Serve(x *server.Exchange) {
	a := d.apis[x.Key]
	if table := d.handlers.Image().Quotas(); table != nil {
		d.handlers.startMeter(x, table)
	}
	d.handlers.auditChanges(x)
	if a.waits && len(x.Body) <= parkedBytesMax {
		park(x)
	}
	if large().counts(a, x) {
		large().serve(d.handlers, a, x)
		return
	}
	a.serve(d.handlers, x)
}

// parkedBytesMax is the largest request that releases its share of the server's memory budget while
// it waits. A larger one keeps its share, to account for its decoded form, which may be many times
// its size.
const parkedBytesMax = 4 << 10

// park releases the request's chunk, and replaces Body with a copy. A copy is needed because
// decoded unknown tags, which are forwarded, alias the body.
func park(x *server.Exchange) {
	body := bytes.Clone(x.Body)
	x.Park()
	x.Resume() // keep metering until the handler waits
	x.Body = body
}
