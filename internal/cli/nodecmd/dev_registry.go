package nodecmd

import (
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/httpserver"
	"github.com/moldau/moldau/internal/registry"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// startRegistry serves a schema registry, which touches the brokers at its first request.
func (s *devServices) startRegistry(brokers []string) (stop func(), err error) {
	security, err := clientsec.New(s.flags.security.clientSettings())
	if err != nil {
		return nil, err
	}
	seeds := kgo.SeedBrokers(brokers...)
	cfg := registry.Config{Client: append(security.Options(), seeds), OnDemand: true, Version: s.env.Version, Logger: s.logger}
	if s.flags.secure {
		cfg.CertFile, cfg.KeyFile = s.flags.security.path(devNodeFile), s.flags.security.path(devNodeFile)
		auth := httpserver.AuthConfig{Client: []kgo.Opt{seeds}, Security: security, Mechanisms: []string{devMechanism, clientsec.Scram256}, Logger: s.logger}
		if cfg.Authenticator, err = httpserver.NewAuthenticator(auth); err != nil {
			return nil, err
		}
	}
	service, err := registry.Start(s.registryListener, cfg)
	if err != nil {
		return nil, err
	}
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case err := <-service.Failed():
			s.logger.Error("the schema registry has failed, and the brokers go on; restart moldau dev to get it back", "err", err)
		case <-s.running.Done():
		}
	})
	return func() {
		watcher.Wait()
		if err := service.Stop(context.Background()); err != nil {
			s.logger.Warn("the schema registry did not stop cleanly", "err", err)
		}
	}, nil
}
