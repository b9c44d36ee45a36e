package nodecmd

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"os"
	"os/signal"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/moldau/moldau/internal/base/sockets"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/cli/host"
	"github.com/moldau/moldau/internal/control/quorum"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// Process is the [Runtime] of the moldau binary. It gives a broker the real file system, network and
// clocks. Starting a broker also changes settings of the whole process: the timer slack, Go's
// memory limit, and the effect of a second SIGTERM.
type Process struct {
	Version string // the release that brokers report
}

// StartBroker implements [Runtime].
func (p Process) StartBroker(ctx context.Context, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar) (Broker, error) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM) // never stopped: scripts and service managers may send it twice
	host.RelaxTimers()
	host.LimitMemory(memlimit.FromCgroup, logger)
	deps := systemDeps(logger)
	if cfg.PacesDisks() {
		deps.FS = vfs.Paced(quorum.DirName())
	}
	deps.LogLevel = level
	deps.Profiles = profiles()
	deps.OwnsProcess = true
	deps.Version = p.Version
	b, err := broker.New(cfg, deps)
	if err != nil {
		return nil, err
	}
	if err := b.Start(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

// AdoptTopics implements [Runtime].
func (Process) AdoptTopics(ctx context.Context, cfg *config.Broker, logger *slog.Logger, dir string) ([]broker.Adopted, error) {
	return broker.Adopt(ctx, cfg, systemDeps(logger), dir)
}

// RecoverQuorum implements [Runtime].
func (Process) RecoverQuorum(ctx context.Context, cfg *config.Broker, logger *slog.Logger, confirm func(broker.Survivor) error) error {
	return broker.RecoverQuorum(ctx, cfg, systemDeps(logger), confirm)
}

// Restore implements [Runtime].
func (Process) Restore(ctx context.Context, cfg *config.Broker, options broker.RestoreOptions) (backupapi.Restore, error) {
	deps := systemDeps(slog.New(slog.DiscardHandler))
	deps.OpenS3 = host.OpenPatientS3
	return broker.Restore(ctx, cfg, deps, options)
}

func systemDeps(logger *slog.Logger) broker.Deps {
	return broker.Deps{
		FS: vfs.OS,
		Listen: func(_, address string) (net.Listener, error) {
			return server.Listen(context.Background(), address)
		},
		MayListen:  server.MayListen,
		Dial:       sockets.Dial,
		Logger:     logger,
		LeaseClock: host.LeaseClock,
		OpenS3:     host.OpenS3,
	}
}

func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}
