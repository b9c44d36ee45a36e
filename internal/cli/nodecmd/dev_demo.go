package nodecmd

import (
	"errors"
	"net/http"
	"os"
	"sync"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/cli/demo"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/security/clientsec"
)

// startDemo runs the shop until the services stop.
func (s *devServices) startDemo(brokers []string, urls devURLs) (stop func()) {
	var running sync.WaitGroup
	running.Go(func() {
		if err := s.runDemo(brokers, urls); err != nil {
			s.logger.Error("running without the demo", "err", err)
		}
	})
	return running.Wait
}

func (s *devServices) runDemo(brokers []string, urls devURLs) error {
	if urls.registry == "" {
		return errors.New("it needs the schema registry")
	}
	security, err := clientsec.New(s.flags.security.clientSettings())
	if err != nil {
		return err
	}
	// A data directory may hold nothing but logs, and the demo rebuilds its files from topics.
	dir, err := os.MkdirTemp("", "moldau-demo-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	transport := sockets.ForHTTP(&http.Transport{TLSClientConfig: security.TLSConfig(remote.DevHost)})
	defer transport.CloseIdleConnections()
	return demo.Run(s.running, demo.Config{
		Brokers: brokers, Kafka: security.Options(), RegistryURL: urls.registry, ConnectURL: urls.connect,
		Transport: asDevAdmin{transport, s.flags.security}, Dir: dir, Logger: s.logger,
	})
}

// asDevAdmin logs requests in if there is security.
type asDevAdmin struct {
	transport http.RoundTripper
	security  *devSecurity
}

func (a asDevAdmin) RoundTrip(req *http.Request) (*http.Response, error) {
	if a.security != nil {
		req = req.Clone(req.Context())
		req.SetBasicAuth(devAdmin, a.security.password)
	}
	return a.transport.RoundTrip(req)
}
