package inproc

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/base/settings"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Broker is *broker.Broker. It is a type parameter so that the tests inside package broker can
// import this package.
type Broker interface {
	Start(context.Context) error
	Stop(context.Context) error
	Failed() <-chan error
}

// Env is what one run of a node gets in place of the process's resources. See broker.Deps.
type Env struct {
	FS           vfs.FS
	Listen       func(network, address string) (net.Listener, error)
	Dial         func(ctx context.Context, network, address string) (net.Conn, error)
	Logger       *slog.Logger
	OpenFilesMax int
	NoReserve    bool
}

// Node is one member of a Cluster, running or not. Its methods are safe for concurrent use. Its
// exported fields are read by each Start, and may be changed between starts.
type Node[B Broker] struct {
	ID             int
	Roles          config.Roles
	Addr           string // for clients
	ControllerAddr string // for other nodes
	FS             vfs.FS
	Dir            string           // log.dirs
	Settings       []settings.Entry // take precedence over those of the cluster
	Logger         *slog.Logger

	cluster *Cluster[B]
	mu      chanlock.Mutex
	run     atomic.Pointer[run[B]] // nil while the node is down; stored with mu held
	failure error                  // why the node stopped by itself, until Stop reports it
}

// run is a node from one start to the next stop or crash.
type run[B Broker] struct {
	broker  B
	network network
	disk    disk
	crashed atomic.Bool
	ended   chan struct{}
}

// Config returns the configuration that the node would start with now.
func (n *Node[B]) Config() (*config.Broker, error) {
	return config.New(n.cluster.placement(n), n.cluster.Settings, n.Settings)
}

// Broker returns the running node, if it is running.
func (n *Node[B]) Broker() (b B, running bool) {
	if r := n.run.Load(); r != nil {
		return r.broker, true
	}
	return b, false
}

// NewBroker returns what Start would start, for a caller that starts and stops it by itself.
func (n *Node[B]) NewBroker() (b B, err error) {
	r, err := n.newRun()
	if err != nil {
		return b, err
	}
	return r.broker, nil
}

// Start returns once the node serves clients, which takes a majority of the controllers.
func (n *Node[B]) Start(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run.Load() != nil {
		return errors.New("the node is already running")
	}
	r, err := n.newRun()
	if err != nil {
		return err
	}
	if err := r.broker.Start(ctx); err != nil {
		return err
	}
	n.run.Store(r)
	go n.watch(r)
	return nil
}

func (n *Node[B]) newRun() (*run[B], error) {
	cfg, err := n.Config()
	if err != nil {
		return nil, err
	}
	c := n.cluster
	r := &run[B]{disk: disk{FS: n.FS, noSync: c.Disposable}, ended: make(chan struct{})}
	r.broker, err = c.New(cfg, Env{
		FS:     &r.disk,
		Listen: r.network.listen,
		Dial:   r.network.dial,
		Logger: slog.New(muteHandler{n.Logger.Handler(), &r.crashed}),
		// Half of the descriptors are left to the program that the cluster runs in.
		OpenFilesMax: vfs.OpenFilesMax() / 2 / len(c.Nodes),
		NoReserve:    c.Disposable || c.NoReserve,
	})
	return r, err
}

// watch stops a node that cannot go on, as its process would exit.
func (n *Node[B]) watch(r *run[B]) {
	select {
	case <-r.ended:
	case err := <-r.broker.Failed():
		if r.crashed.Load() {
			return // Crash ends it
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.run.Load() == r {
			n.Logger.Error("node failed and is stopping", "err", err)
			n.failure = errors.Join(err, n.end(context.Background()))
		}
	}
}

// Stop shuts the node down cleanly, after handing its partitions to other nodes. It also returns
// the error of a node that has stopped by itself.
func (n *Node[B]) Stop() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	failure := n.failure
	n.failure = nil
	return errors.Join(failure, n.end(context.Background()))
}

// Crash ends the node as kill -9 would: its connections close and nothing more is written.
func (n *Node[B]) Crash() {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.run.Load()
	if r == nil {
		return
	}
	// The network goes first, or clients and the controller would hear of a failed disk.
	r.crashed.Store(true)
	r.network.cut()
	r.disk.cut()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = n.end(ctx) // every step of a clean shutdown fails now; this frees goroutines, files and locks
}

func (n *Node[B]) end(ctx context.Context) error {
	r := n.run.Swap(nil)
	if r == nil {
		return nil
	}
	defer close(r.ended)
	return r.broker.Stop(ctx)
}

// muteHandler drops what a crashed node logs while it is taken apart.
type muteHandler struct {
	slog.Handler
	muted *atomic.Bool
}

func (m muteHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !m.muted.Load() && m.Handler.Enabled(ctx, level)
}

func (m muteHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return muteHandler{m.Handler.WithAttrs(attrs), m.muted}
}

func (m muteHandler) WithGroup(name string) slog.Handler {
	return muteHandler{m.Handler.WithGroup(name), m.muted}
}
