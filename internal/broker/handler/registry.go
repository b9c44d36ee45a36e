package handler

import (
	"bytes"
	"cmp"
	"fmt"
	"math"

	"github.com/moldau/moldau/internal/broker/server"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// API is one row of the registry: everything that the server and the dispatcher know about an API.
// The zero value of a field is what most APIs need.
type API struct {
	Key         kmsg.Key
	Min, Max    int16  // the advertised versions
	ServedFirst int16  // versions below it are advertised but rejected; Min if unset
	Remark      string // a note for docs/reference/compatibility.md, or ""
	// Rights describes the ACLs that the handler checks, for docs/reference/security.md. Every
	// API that clients may use sets it, and has a case in test/compat/oracle's authorization
	// matrix.
	Rights string

	serve      func(*Handlers, *server.Exchange)
	anyVersion bool      // serve also gets versions outside the advertised range (KIP-511)
	listeners  listeners // brokerListeners if unset
	nodesOnly  bool      // served only to nodes of the cluster, and never advertised
	// byController replaces serve for an API that the active controller serves. It implies waits
	// and both kinds of listeners. Unless nodesOnly is set, the request may also arrive in an
	// Envelope.
	byController controllerFunc
	waits        bool // the handler may wait long for the controller or for replicas

	// See server.Policy.
	overlap       server.Overlap
	batches       bool
	frameBytesMax int // defaultFrameBytesMax if unset
}

const (
	// defaultFrameBytesMax is low because decoding junk can take many times the memory of a frame.
	defaultFrameBytesMax = 8 << 20
	// configsFrameBytesMax is for requests that alter configs: MirrorMaker 2 sends 880 bytes for
	// each topic in one request.
	configsFrameBytesMax = 32 << 20
)

// listeners is a set of kinds of listeners.
type listeners uint8

const (
	brokerListeners listeners = 1 << iota
	controllerListeners
)

// apiTable holds the rows of one kind of listener, indexed by API key.
type apiTable [kmsg.MaxKey + 1]*API

var brokerAPIs, controllerAPIs apiTable

// register adds a row. It is called by the init function of the API's file.
func register(a API) {
	a.ServedFirst = max(a.ServedFirst, a.Min)
	a.frameBytesMax = cmp.Or(a.frameBytesMax, defaultFrameBytesMax)
	a.listeners = cmp.Or(a.listeners, brokerListeners)
	if a.byController != nil {
		a.serve = a.serveBare
		a.waits = true
		a.listeners = brokerListeners | controllerListeners
	}
	if a.listeners&brokerListeners != 0 {
		brokerAPIs.add(&a)
	}
	if a.listeners&controllerListeners != 0 {
		controllerAPIs.add(&a)
	}
}

func (t *apiTable) add(a *API) {
	if t[a.Key] != nil {
		panic(fmt.Sprintf("API %s is registered twice for one kind of listener", a.Key.Name()))
	}
	t[a.Key] = a
}

// APIs returns the APIs that brokers advertise, ordered by key.
func APIs() []API {
	var apis []API
	for _, a := range brokerAPIs {
		if a != nil && !a.nodesOnly {
			apis = append(apis, *a)
		}
	}
	return apis
}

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

// find returns the row that serves a key in a version, or nil.
func (t *apiTable) find(key, version int16) *API {
	if key < 0 || int(key) >= len(t) {
		return nil
	}
	if a := t[key]; a != nil && (a.anyVersion || version >= a.ServedFirst && version <= a.Max) {
		return a
	}
	return nil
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

const (
	// largeBodyBytes is the size from which a request must wait to be decoded. The decoder
	// allocates as many elements as the request claims, up to one for each byte, which can take
	// about 64 times its size.
	largeBodyBytes = 256 << 10
	// largeBodiesMax is how many such requests are decoded concurrently. Requests from nodes are
	// exempt.
	largeBodiesMax = 2
)

var largeBodies = make(chan struct{}, largeBodiesMax)

// decode decodes the body of x into req, and reports whether that succeeded. If not, it closes the
// connection, since there is no way to respond to a malformed request.
func decode(x *server.Exchange, req kmsg.Request) bool {
	req.SetVersion(x.Version)
	if err := readBody(x, x.Body, req); err != nil {
		x.Close(fmt.Errorf("%s v%d request cannot be decoded: %w", kmsg.NameForKey(x.Key), x.Version, err))
		return false
	}
	return true
}

func readBody(x *server.Exchange, body []byte, req kmsg.Request) error {
	if len(body) >= largeBodyBytes {
		if _, node := x.Conn.Node(); !node {
			largeBodies <- struct{}{}
			defer func() { <-largeBodies }()
		}
	}
	if err := req.ReadFrom(body); err != nil {
		return err
	}
	// In flexible versions kmsg decodes strings of any length, but it does not encode one that
	// Kafka would reject.
	if len(body) > math.MaxInt16 && req.AppendTo(make([]byte, 0, len(body))) == nil {
		return fmt.Errorf("a string is longer than %d bytes", math.MaxInt16)
	}
	return nil
}

// reply sends resp in the version of the request.
func reply(x *server.Exchange, resp kmsg.Response) {
	resp.SetVersion(x.Version)
	x.Reply(resp)
}
