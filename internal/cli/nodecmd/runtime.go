package nodecmd

import (
	"context"
	"log/slog"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

// A Runtime runs a node, or works on the data of a stopped one. [Process] is the real one. Tests
// substitute their own to produce failures that are hard to provoke in a real broker.
type Runtime interface {
	// StartBroker starts a node, which is serving when the call returns. level is the minimum level
	// of logger, and the node may change it.
	StartBroker(ctx context.Context, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar) (Broker, error)
	// AdoptTopics registers the partitions in a data directory of a stopped broker.
	AdoptTopics(ctx context.Context, cfg *config.Broker, logger *slog.Logger, dir string) ([]broker.Adopted, error)
	// RecoverQuorum makes a stopped controller the only voter of its quorum, if confirm returns nil.
	RecoverQuorum(ctx context.Context, cfg *config.Broker, logger *slog.Logger, confirm func(broker.Survivor) error) error
	// Restore prepares a node that has never run as one of a restored cluster.
	Restore(ctx context.Context, cfg *config.Broker, options broker.RestoreOptions) (backupapi.Restore, error)
}

// A Broker is a node that is running in this process.
type Broker interface {
	// Addr returns the HOST:PORT that clients connect to.
	Addr() string
	// HTTPURL returns the URL of the HTTP listener, or "" if there is none.
	HTTPURL() string
	// Stop shuts the node down.
	Stop(ctx context.Context) error
	// Failed returns a channel that receives the cause if the node cannot continue.
	Failed() <-chan error
}
