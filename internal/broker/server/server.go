package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/control/peer"
	"github.com/moldau/moldau/internal/security/auth"
)

// Config is what a server may be told. Names in comments are Kafka's.
type Config struct {
	RequestBytesMax     int           // socket.request.max.bytes: the largest Produce
	IdleMax             time.Duration // connections.max.idle.ms; 0 or less is no limit
	ConnectionFilesMax  int           // how many connections the limit of open files leaves room for; 0 or less is no limit
	ConnectionMemoryMax int           // likewise for Go's memory limit
	ProtectedListener   string        // the one of several where brokers come too: max.connections does not keep them out
	MemoryBytes         int64         // queued.max.request.bytes: chunks of requests and answers being sent, of all connections
}

// ConnectionsMax is how many connections clients may have at once.
type ConnectionsMax struct {
	All   int // max.connections
	PerIP int // max.connections.per.ip, or what its overrides say of the address
}

// DefaultConfig returns Kafka's defaults, but for MemoryBytes, which Kafka does not limit.
func DefaultConfig() Config {
	return Config{
		RequestBytesMax:     100 << 20,
		IdleMax:             10 * time.Minute,
		MemoryBytes:         MemoryBudget(-1),
		ConnectionMemoryMax: int(min(debug.SetMemoryLimit(-1)/4/connectionBytes, math.MaxInt32)),
	}
}

// MemoryBudget returns Config.MemoryBytes for a value of queued.max.request.bytes. For 0 or less it
// is a quarter of Go's memory limit, and 256 MiB at most. It is never below 16 MiB.
func MemoryBudget(configured int64) int64 {
	if configured <= 0 {
		configured = min(memoryBytesDefault, debug.SetMemoryLimit(-1)/4) // -1 only reads the limit
	}
	return max(configured, memoryBytesMin)
}

const (
	connectionBytes    = 10 << 10 // what an idle connection takes
	memoryBytesDefault = 256 << 20
	memoryBytesMin     = 16 << 20 // lets some connections work at the same time
)

// Validate says what cannot be.
func (c *Config) Validate() error {
	if c.RequestBytesMax < 1024 || c.RequestBytesMax > 1<<31-1 {
		return fmt.Errorf("socket.request.max.bytes is %d, must be 1024 to 2147483647", c.RequestBytesMax)
	}
	if c.MemoryBytes < memoryBytesMin {
		return fmt.Errorf("queued.max.request.bytes is %d, must be %d or more", c.MemoryBytes, memoryBytesMin)
	}
	return nil
}

// Deps is what a server works with.
type Deps struct {
	Handler Handler
	Peers   Peers           // nil where there are no other nodes
	TLS     map[string]*TLS // by listener name; a listener without an entry is plaintext
	// SASL has the listeners on which clients must log in, by name.
	SASL map[string]*auth.Listener
	// Login, which may be nil, is told how logins and sessions end, on the connection's goroutine.
	Login func(Login)
	// ConnectionsMax is asked before each connection of a client, with its address; nil is no limit.
	ConnectionsMax func(netip.Addr) ConnectionsMax
	// ConnectionQuotas may be nil.
	ConnectionQuotas ConnectionQuotas
	// NodeGone, which may be nil, is told when a connection of a node has ended, but for those that Stop ends. It runs on
	// the connection's goroutine.
	NodeGone func(peer.Identity)
	// Connected, which may be nil, is told how many connections there are more (1) or fewer (-1). It must not block.
	Connected func(change int)
	// Completed, which may be nil, is called once for each request that reached Handler, before its
	// response is written. It runs on any goroutine, under the handler's locks too, and must not block.
	Completed func(Completion)
	Logger    *slog.Logger
}

// Server accepts connections and serves them.
type Server struct {
	config     Config
	handler    Handler
	peers      Peers
	tls        map[string]*TLS
	sasl       map[string]*auth.Listener
	login      func(Login)
	nodeGone   func(peer.Identity)
	connected  func(change int)
	completed  func(Completion)
	created    time.Time
	limits     func(netip.Addr) ConnectionsMax
	quotas     ConnectionQuotas
	held       atomic.Int32 // rejected connections that wait to be closed
	memory     memoryPool   // of clients
	nodeMemory memoryPool
	log        boundedLog
	pipes      pipes

	running       sync.WaitGroup // goroutines
	stopping      atomic.Bool    // Stop was called
	stopped       chan struct{}  // closed by Stop
	sentFileBytes atomic.Int64

	mu struct {
		sync.Mutex
		conns       map[*Conn]netip.Addr  // with the address of a client
		guests      map[*Conn]*closeError // those of conns beyond the limit, and why; nil for one that is being closed
		perIP       map[netip.Addr]int
		perListener map[string]int
		nodeConns   map[*Conn]struct{} // those of conns to listeners for nodes
		listeners   map[net.Listener]struct{}
		nextID      uint64
		stopping    bool
		rejectErr   error // why every connection is refused; nil where none is
	}
}

// New returns a server that has been started: its sweeper runs until Stop.
func New(config Config, deps Deps) (*Server, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	s := &Server{config: config, handler: deps.Handler, peers: deps.Peers, nodeGone: deps.NodeGone, connected: deps.Connected, limits: deps.ConnectionsMax, stopped: make(chan struct{})}
	s.completed, s.created = deps.Completed, time.Now()
	s.sasl, s.login = deps.SASL, deps.Login
	s.quotas, s.mu.perListener = deps.ConnectionQuotas, make(map[string]int)
	if s.connected == nil {
		s.connected = func(int) {}
	}
	if s.limits == nil {
		s.limits = func(netip.Addr) ConnectionsMax { return ConnectionsMax{All: math.MaxInt, PerIP: math.MaxInt} }
	}
	s.memory.limitBytes, s.nodeMemory.limitBytes = config.MemoryBytes, nodeMemoryBytes
	s.log.logger, s.tls = deps.Logger, deps.TLS
	s.mu.conns = make(map[*Conn]netip.Addr)
	s.mu.guests = make(map[*Conn]*closeError)
	s.mu.perIP = make(map[netip.Addr]int)
	s.mu.nodeConns = make(map[*Conn]struct{})
	s.mu.listeners = make(map[net.Listener]struct{})
	s.running.Add(1)
	go s.sweep()
	return s, nil
}

// Stats are counters for tests and metrics.
type Stats struct {
	Connections   int
	MemoryBytes   int64 // of Config.MemoryBytes and what nodes have, in use
	SentFileBytes int64 // as pages, not copied
}

// Stats returns the counters as they are.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	n := len(s.mu.conns)
	s.mu.Unlock()
	return Stats{Connections: n, MemoryBytes: s.memory.usedBytes.Load() + s.nodeMemory.usedBytes.Load(), SentFileBytes: s.sentFileBytes.Load()}
}

// longAgo is a deadline that has passed, whatever the clock says.
var longAgo = time.Unix(1, 0)

// Stop closes the listeners, lets each request in progress end and its answer leave,
// and closes the connections, after drainTimeout those too whose peers do not take their answers. When ctx ends first, it closes them at once
// and returns its error; a handler that does not heed Done may then still run.
func (s *Server) Stop(ctx context.Context) error {
	s.mu.Lock()
	if s.mu.stopping {
		s.mu.Unlock()
		return errors.New("the server was stopped before")
	}
	s.mu.stopping = true
	s.stopping.Store(true)
	close(s.stopped)
	for l := range s.mu.listeners {
		l.Close() // Serve returns
	}
	s.mu.Unlock()
	for _, c := range s.appendConns(nil) {
		c.stop()
	}
	ended := make(chan struct{})
	go func() {
		s.running.Wait()
		s.pipes.close()
		close(ended)
	}()
	drain := time.NewTimer(drainTimeout)
	defer drain.Stop()
	select {
	case <-ended:
		return nil
	case <-drain.C:
		s.closeAll(errDrainTimeout)
	case <-ctx.Done():
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}
	return fmt.Errorf("stopping the server: %d connections were not done in time: %w", s.closeAll(ctx.Err()), ctx.Err())
}

// RejectAll closes every connection, whatever its handler waits for, and every new one until it is called with nil. Peers go elsewhere
// then at once, and not when their requests time out.
func (s *Server) RejectAll(reason error) {
	s.mu.Lock()
	s.mu.rejectErr = reason
	s.mu.Unlock()
	if reason != nil {
		s.closeAll(reason)
	}
}

func (s *Server) closeAll(cause error) (count int) {
	conns := s.appendConns(nil)
	for _, c := range conns {
		c.closeLater(&closeError{causeStopped, cause})
	}
	return len(conns)
}

func (s *Server) appendConns(conns []*Conn) []*Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		conns = append(conns, c)
	}
	return conns
}

// forget ends a connection's place in the server.
func (s *Server) forget(c *Conn) {
	s.mu.Lock()
	if ip := s.mu.conns[c]; ip.IsValid() {
		if s.mu.perIP[ip]--; s.mu.perIP[ip] == 0 {
			delete(s.mu.perIP, ip)
		}
	}
	s.mu.perListener[c.Listener()]--
	delete(s.mu.conns, c)
	delete(s.mu.guests, c)
	delete(s.mu.nodeConns, c)
	s.mu.Unlock()
	s.connected(-1)
	s.running.Done()
}

// logClosed writes the one line of a closed connection.
func (s *Server) logClosed(c *Conn, cause error) {
	reason := ioCause(cause)
	s.log.write(reason.kind, "peer", c.nc.RemoteAddr().String(), "listener", c.Listener(), "cause", reason.err.Error())
}
