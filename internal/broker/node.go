package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moldau/moldau/internal/broker/audit"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/contract"
	"github.com/moldau/moldau/internal/broker/diagnostics"
	"github.com/moldau/moldau/internal/broker/handler"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/control/quota"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/security/auth"
	"github.com/moldau/moldau/internal/security/certs"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// node is what every node has, whatever its roles. It knows nothing of them. The steps of Start
// set the fields that newNode does not, before anything that reads them runs.
type node struct {
	cfg     *config.Broker
	current atomic.Pointer[config.Broker] // cfg with the dynamic configs of the image; stored by the metadata log
	deps    Deps
	monitor monitor
	recent  *diagnostics.Log // of deps.Logger; empty without debug.bundle.enable
	audit   *audit.Log
	quotas  *quota.Accounts

	rollbackUnrecorded atomic.Bool // this broker has found a rollback, and the metadata has not paused cleanup since

	certificates map[string]*certs.Source  // by listener name, as in cfg.TLS
	sasl         map[string]*auth.Listener // by listener name, as in cfg.SASL

	newCluster string // the id of a cluster that begins with this node
	host       string // of hostname, once it was asked

	disks   *vfs.Watch  // deps.FS
	stalled atomic.Bool // a disk has not responded for log.dir.stall.timeout.ms; stored by lookAtDisks
	store   *log.Store
	opened  chan struct{} // closed once store is set, or never will be

	metadata  *metadataLog
	quorum    following
	nodes     *nodes // nil in a single-node cluster
	handlers  *handler.Handlers
	contracts *contract.Checker // nil without a schema registry

	stop   []func(context.Context) error // what Stop does, last started first
	watch  sync.WaitGroup                // of the quorum
	failed chan error                    // capacity 1: why the node cannot go on
	giveUp context.CancelCauseFunc       // ends Start or Adopt, which set it before anything can fail
}

func newNode(cfg *config.Broker, deps Deps) *node {
	disks := vfs.NewWatch(deps.FS, append(slices.Clone(cfg.LogDirs), cfg.MetadataLogDir))
	deps.FS = disks
	recent := new(diagnostics.Log)
	if cfg.DebugBundle() {
		deps.Logger = recent.Tee(deps.Logger)
	}
	return &node{cfg: cfg, deps: deps, recent: recent, audit: audit.New(deps.Logger, cfg.NodeID), quotas: quota.NewAccounts(cfg.QuotaWindows()), disks: disks, newCluster: cmp.Or(cfg.ClusterID, ids.NewUUID().String()), opened: make(chan struct{}), failed: make(chan error, 1)}
}

func (n *node) onStop(f func(context.Context) error) { n.stop = append(n.stop, f) }

func (n *node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
	n.giveUp(err)
}

func (n *node) listenAt(at config.Listener) (net.Listener, error) {
	l, err := n.deps.Listen("tcp", at.Address())
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", at.Name, err)
	}
	n.onStop(func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
	return l, nil
}

func (n *node) watchListener(err error, l config.Listener) {
	if err != nil && !errors.Is(err, server.ErrStopped) {
		n.fail(fmt.Errorf("listener %s: %w", l.Name, err))
	}
}

func (n *node) reservedBytes() int64 {
	if n.deps.NoReserve {
		return 0
	}
	return log.DefaultReservedBytes
}

// openLogs opens the logs of partitions. After a crash that can take minutes, for which the others need this node's vote.
func (n *node) openLogs(ctx context.Context) error {
	if err := n.store.Open(ctx); err != nil {
		return err
	}
	if err := n.store.MetadataErr(); err != nil && n.cfg.Roles.Controller {
		return metadataOffline(n.cfg.MetadataLogDir, err)
	}
	return nil
}

// startQuorum begins to apply the metadata log. The node fails if the quorum does.
func (n *node) startQuorum() {
	n.quorum.Start()
	n.onStop(func(context.Context) error { n.quorum.Stop(); return nil })
	n.watch.Go(func() {
		<-n.quorum.Done()
		if err := n.quorum.Err(); err != nil {
			n.fail(fmt.Errorf("metadata quorum: %w", err))
		}
	})
}

// every calls f again and again, on a goroutine of running, until the function that it returns is called.
func every(running *sync.WaitGroup, pause time.Duration, f func()) (stop func()) {
	done := make(chan struct{})
	running.Go(func() {
		tick := time.NewTicker(pause)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				f()
			}
		}
	})
	return sync.OnceFunc(func() { close(done) })
}
