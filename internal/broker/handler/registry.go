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
	Remark      string // what a reader of docs/reference/compatibility.md has to know; "" for nothing
	// Rights says, for docs/reference/security.md, what the handler checks with an access. Every API
	// that clients may use has it, and has a case in test/compat/oracle's authorization matrix.
	Rights string

	serve      func(*Handlers, *server.Exchange)
	anyVersion bool      // serve also gets versions outside the advertised range (KIP-511)
	listeners  listeners // brokerListeners if unset
	nodesOnly  bool      // served only to nodes of the cluster, and advertised to nobody
	// byController replaces serve for an API that the active controller answers. It implies waits
	// and both kinds of listeners, and unless nodesOnly is set, that it may come in an Envelope.
	byController controllerFunc
	waits        bool // for the controller or for replicas, which may take long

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
		a.serve, a.waits, a.listeners = a.serveBare, true, brokerListeners|controllerListeners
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

// APIs returns what brokers advertise, in order of the keys.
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
func (h *Handlers) BrokerListener() server.Handler { return &dispatcher{h, &brokerAPIs} }

// ControllerListener returns the handler for a controller's listeners (Java: ControllerApis).
func (h *Handlers) ControllerListener() server.Handler { return &dispatcher{h, &controllerAPIs} }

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

// parkedBytesMax is up to which size a request that waits keeps none of the server's memory. For what a larger one is decoded to, which may be
// many times as much, its own memory stands.
const parkedBytesMax = 4 << 10

// park gives the memory of a request back and leaves it a copy: unknown tags, which are passed on, are decoded to a part of it.
func park(x *server.Exchange) {
	body := bytes.Clone(x.Body)
	x.Park()
	x.Resume() // until the handler begins to wait
	x.Body = body
}

const (
	// largeBodyBytes is from which size on a request waits for its turn to be decoded: memory is made for as many elements as it claims
	// to have, up to one a byte, which is some 64 times the request.
	largeBodyBytes = 256 << 10
	// largeBodiesMax is how many of those are decoded at once. Nodes do not wait for clients.
	largeBodiesMax = 2
)

var largeBodies = make(chan struct{}, largeBodiesMax)

// decode reads the body of x into req. Where that fails it closes the connection, as a
// peer that breaks the framing cannot be answered.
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
	// kmsg reads strings of any length in flexible versions, and writes none that Kafka would not read.
	if len(body) > math.MaxInt16 && req.AppendTo(make([]byte, 0, len(body))) == nil {
		return fmt.Errorf("a string is longer than %d bytes", math.MaxInt16)
	}
	return nil
}

// reply answers x in the version of the request.
func reply(x *server.Exchange, resp kmsg.Response) {
	resp.SetVersion(x.Version)
	x.Reply(resp)
}
