package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/registry/election"
	"github.com/moldau/moldau/internal/registry/rest"
	"github.com/moldau/moldau/internal/registry/state"
	"github.com/moldau/moldau/internal/registry/store"
)

// A Service is one instance of the registry.
type Service struct {
	cfg    Config
	server *httpserver.Server
	wake   func()
	ctx    context.Context // ends when the service stops or fails
	cancel context.CancelCauseFunc

	opened  chan struct{} // closed when backend is set
	backend rest.Backend
	failed  chan error
	running sync.WaitGroup
}

var errStopped = errors.New("it is shutting down")

// Start serves the API on l, which it takes over. It does not wait for the brokers; requests do.
func Start(l net.Listener, cfg Config) (*Service, error) {
	at := l.Addr().(*net.TCPAddr)
	cfg, invalid := cfg.complete(at)
	peers, err := cfg.peerTransport()
	if err := errors.Join(invalid, err); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	woken := make(chan struct{})
	s := &Service{cfg: cfg, wake: sync.OnceFunc(func() { close(woken) }), opened: make(chan struct{}), failed: make(chan error, 1)}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.server, err = httpserver.Start(l, s.handler(peers), httpserver.Config{CertFile: cfg.CertFile, KeyFile: cfg.KeyFile, Logger: cfg.Logger})
	if err != nil {
		return nil, err
	}
	if public := !at.IP.IsLoopback(); public && cfg.Authenticator == nil {
		cfg.Logger.Warn("whoever reaches the registry can change and delete schemas; require a login with --login", "listener", s.URL())
	} else if public && cfg.CertFile == "" {
		cfg.Logger.Warn("passwords and tokens reach the registry unencrypted; give it a certificate", "listener", s.URL())
	}
	s.running.Go(func() {
		select {
		case <-woken:
			s.run()
		case <-s.ctx.Done():
		}
	})
	s.running.Go(s.watch)
	if !cfg.OnDemand {
		s.wake()
	}
	return s, nil
}

// watch reports the first failure.
func (s *Service) watch() {
	select {
	case err := <-s.server.Failed():
		s.cancel(err)
	case <-s.ctx.Done():
	}
	if cause := context.Cause(s.ctx); cause != errStopped {
		s.failed <- cause
	}
}

func (s *Service) run() {
	cfg := s.cfg
	member, err := election.NewMember(election.Config{Client: cfg.Client, Group: cfg.Group, URL: cfg.AdvertisedURL, SessionTimeout: cfg.SessionTimeout, Logger: cfg.Logger})
	if err != nil {
		s.cancel(err)
		return
	}
	topic := topiclog.Topic{Name: cfg.Topic, Client: cfg.Client, Logger: cfg.Logger}
	topic.ReplicationFactor = cfg.ReplicationFactor
	s.running.Go(func() { s.cancel(member.Run(s.ctx)) })
	opened, err := store.Open(s.ctx, topic)
	if err != nil {
		s.cancel(err)
		return
	}
	defer opened.Close()
	s.backend = rest.Backend{Store: opened, Member: member}
	close(s.opened)
	for _, setting := range opened.State().IgnoredSettings() {
		cfg.Logger.Warn("a stored setting has no effect in this registry; clear it with null", "setting", setting)
	}
	subjects, schemas := opened.State().Size()
	cfg.Logger.Info("ready", "url", s.URL(), "topic", cfg.Topic, "subjects", subjects, "schemas", schemas)
	<-s.ctx.Done()
}

// URL returns the scheme and the address that the service listens on.
func (s *Service) URL() string { return s.server.URL() }

// Failed receives an error if the service cannot go on. It then rejects requests until Stop.
func (s *Service) Failed() <-chan error { return s.failed }

// Stop lets requests in progress finish, for five seconds or until ctx ends, and leaves the group.
func (s *Service) Stop(ctx context.Context) error {
	err := s.server.Stop(ctx)
	s.cancel(errStopped)
	s.running.Wait()
	return err
}

func (s *Service) handler(peers http.RoundTripper) http.Handler {
	gate := httpserver.NewGate()
	guarded := func(h http.Handler) http.Handler {
		h = gate.Guard(h)
		if s.cfg.Authenticator != nil {
			h = s.cfg.Authenticator.Require(h)
		}
		return h
	}
	counted, scrape := s.metrics(guarded(rest.Handler(rest.Config{
		Await: s.await, ClusterID: s.clusterID, Peers: peers, Encrypted: s.cfg.CertFile != "",
		Topic: s.cfg.Topic, Group: s.cfg.Group, Version: s.cfg.Version, Logger: s.cfg.Logger,
	})))
	api, scrape := httpserver.SameSite(counted, s.cfg.AllowedHosts, "--allowed-hosts"), guarded(scrape)
	// A ServeMux would redirect the doubled slash of a client whose URL ends in one.
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case path == "/metrics":
			scrape.ServeHTTP(w, r)
		case path == "/readyz" && !s.isReady():
			httpserver.WriteError(w, http.StatusServiceUnavailable, "the registry is not ready")
		case path == "/readyz" && s.backend.Store.Problem() != nil:
			httpserver.WriteError(w, http.StatusServiceUnavailable, fmt.Sprint("the registry is not ready: ", s.backend.Store.Problem()))
		case path == "/readyz" || path == "/livez":
			_, _ = io.WriteString(w, "ok\n")
		default:
			api.ServeHTTP(w, r)
		}
	})
}

func (s *Service) isReady() bool {
	select {
	case <-s.opened:
		return s.ctx.Err() == nil
	default:
		return false
	}
}

func (s *Service) await(ctx context.Context) (rest.Backend, error) {
	s.wake()
	select {
	case <-s.opened:
	case <-s.ctx.Done():
	case <-ctx.Done():
		return rest.Backend{}, state.Unavailable.Errorf("the registry has not read topic %q yet; check that it reaches the brokers", s.cfg.Topic)
	}
	if cause := context.Cause(s.ctx); cause != nil {
		return rest.Backend{}, state.Unavailable.Errorf("the registry does not work: %v", cause)
	}
	return s.backend, nil
}

func (s *Service) clusterID(ctx context.Context) (string, error) {
	client, err := kgo.NewClient(s.cfg.Client...)
	if err != nil {
		return "", err
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).BrokerMetadata(ctx)
	return metadata.Cluster, err
}
