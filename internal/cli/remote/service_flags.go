package remote

import (
	"context"

	"github.com/spf13/cobra"
)

// ServiceFlags name the registry and the Connect worker for a command that uses them if there are
// any. Those of moldau dev count only with its brokers, and only if they are running.
type ServiceFlags struct {
	registry string
	connect  ConnectorsFlag
}

// Add adds --registry and --connect-url to cmd.
func (s *ServiceFlags) Add(cmd *cobra.Command) {
	AddRegistryFlag(cmd, &s.registry)
	s.connect.Add(cmd)
	cmd.Flags().Lookup("connect-url").Usage = "a Connect worker's URL ($" + ConnectURLEnv + ")"
}

// Registry returns a client of the registry, or nil.
func (s *ServiceFlags) Registry(ctx context.Context, brokers *Brokers) (*REST, error) {
	client, named, err := brokers.registry(s.registry)
	if err != nil || !named && !brokers.hasDevService(ctx, RegistryService) {
		return nil, err
	}
	return client, nil
}

// Worker returns a client of the Connect worker, or nil. brokers must have been resolved.
func (s *ServiceFlags) Worker(ctx context.Context, brokers *Brokers) *REST {
	worker := s.connect.worker(brokers)
	if worker == nil && brokers.hasDevService(ctx, ConnectService) {
		worker = (&ConnectorsFlag{url: ConnectService.devURL()}).worker(brokers)
	}
	if worker != nil && !brokers.Flags.Changed("timeout") {
		worker.Timeout = max(worker.Timeout, restTimeout)
	}
	return worker
}

func (f *Brokers) hasDevService(ctx context.Context, s Service) bool {
	if seeds, err := f.Seeds(); err != nil || !isDevCluster(seeds) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	conn, err := f.Env.DialTCP(ctx, DevAddress(s.port))
	if err == nil {
		conn.Close()
	}
	return err == nil
}
