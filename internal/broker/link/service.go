package link

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/chanlock"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/link/pair"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	// reconcilePause bounds how often the metadata is scanned for linked topics. A large cluster changes all
	// the time and takes long to scan, so there the pause grows with its partitions.
	reconcilePause             = 20 * time.Millisecond
	reconcilePausePerPartition = time.Microsecond
	// reconcileInterval finds the replicas that were opened without a change of the metadata.
	reconcileInterval = 5 * time.Second
)

// Config is what a Service needs of its broker.
type Config struct {
	pair.Env
	Schema    *config.Schema
	Partition func(ids.TopicID, int32) (*partition.Partition, error)
	Remote    partition.RemoteAccess
	// AcceptsKerberos says that a listener of this broker has GSSAPI.
	AcceptsKerberos bool
	// Connect returns a way to send requests to other brokers that no other request waits behind, and the function
	// that closes it. It is nil on a single node.
	Connect func() (send SendFunc, done func())
}

// SendFunc sends a request to another broker.
type SendFunc func(ctx context.Context, to ids.NodeID, req kmsg.Request) (kmsg.Response, error)

// Service runs all links on one broker. It is safe for concurrent use.
type Service struct {
	cfg       Config
	ctx       context.Context
	cancel    context.CancelFunc
	running   sync.WaitGroup
	changed   chan struct{} // has a token if the metadata has changed
	busy      sync.Map      // the names of the links that a command is changing
	verifying chan struct{} // has a token for each partition that a command is comparing

	recommits chan struct{} // has a token for each inquiry of Recommit

	reconciling chanlock.Mutex // held while runners are started and stopped
	mu          struct {
		sync.Mutex
		runners map[string]*runner // replaced, never changed
	}
}

// New returns a service that does nothing until Start.
func New(cfg Config) *Service {
	s := &Service{cfg: cfg, changed: make(chan struct{}, 1), recommits: make(chan struct{}, recommitsMax), verifying: make(chan struct{}, verifiedAtOnce)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Start begins to run the links. The broker must serve clients by then.
func (s *Service) Start() {
	s.running.Go(func() {
		for {
			var again <-chan time.Time
			if s.reconcile() {
				kclient.Sleep(s.ctx, max(reconcilePause, time.Duration(s.cfg.Image().PartitionCount())*reconcilePausePerPartition))
				again = time.After(reconcileInterval)
			}
			select {
			case <-s.changed:
			case <-again:
			case <-s.ctx.Done():
				return
			}
		}
	})
}

// Stop ends the links' work on this broker, and cancels the commands.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
	s.reconcile()
}

// Changed tells the service of new metadata. It does not block.
func (s *Service) Changed() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *Service) runners() map[string]*runner {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.runners
}

// runner returns the runner of a link, as the metadata has it now.
func (s *Service) runner(name string) (*runner, error) {
	s.reconcile()
	if r := s.runners()[name]; r != nil {
		return r, nil
	}
	l, ok := s.cfg.Image().Link(name)
	if !ok {
		return nil, fmt.Errorf("link %q does not exist; moldau link ls lists those that do: %w", name, kerr.ResourceNotFound)
	}
	p, err := pair.Open(&s.cfg.Env, l)
	if err != nil {
		return nil, fmt.Errorf("link %q cannot run: %w", name, err)
	}
	p.Close()
	return nil, fmt.Errorf("broker %d is stopping: %w", s.cfg.Node, kerr.BrokerNotAvailable)
}

// reconcile makes the runners those that the metadata asks for, and reports whether there are any.
func (s *Service) reconcile() bool {
	s.reconciling.Lock()
	defer s.reconciling.Unlock()
	img := s.cfg.Image()
	before := s.runners()
	after := make(map[string]*runner)
	for name, r := range before {
		if l, ok := img.Link(name); ok && r.runs(l) && s.ctx.Err() == nil {
			after[name] = r
		} else {
			r.stop()
		}
	}
	for l := range img.Links() {
		if after[l.Name] == nil && s.ctx.Err() == nil {
			r, err := newRunner(s, l)
			if err != nil {
				s.cfg.Logger.Error("a link cannot run; correct it with moldau link set", "link", l.Name, "cause", err)
				continue
			}
			after[l.Name] = r
		}
		if r := after[l.Name]; r != nil {
			r.follow(l, img.CoordinatingBroker() == s.cfg.Node)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.runners = after
	return len(after) > 0
}
