package main

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/broker/server"
	"github.com/moldau/moldau/internal/cli"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func deps(logger *slog.Logger) broker.Deps {
	listen := func(_, address string) (net.Listener, error) { return server.Listen(context.Background(), address) }
	return broker.Deps{FS: vfs.OS, Listen: listen, MayListen: server.MayListen, Dial: new(net.Dialer).DialContext, Logger: logger, LeaseClock: leaseClock}
}

func startBroker(ctx context.Context, cfg *config.Broker, logger *slog.Logger, level *slog.LevelVar) (cli.Broker, error) {
	relaxTimers()
	limitMemory(memlimit.FromCgroup, logger)
	d := deps(logger)
	d.LogLevel, d.Profiles, d.Version = level, profiles(), cli.BuildVersion(version)
	b, err := broker.New(cfg, d)
	if err != nil {
		return nil, err
	}
	if err := b.Start(ctx); err != nil {
		return nil, err
	}
	return b, nil
}

func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return mux
}

func recoverQuorum(ctx context.Context, cfg *config.Broker, logger *slog.Logger, confirm func(cli.Survivor) error) error {
	return broker.RecoverQuorum(ctx, cfg, deps(logger), func(s broker.Survivor) error { return confirm(cli.Survivor(s)) })
}

func adoptTopics(ctx context.Context, cfg *config.Broker, logger *slog.Logger, dir string) ([]cli.Adopted, error) {
	adopted, err := broker.Adopt(ctx, cfg, deps(logger), dir)
	var out []cli.Adopted
	for _, a := range adopted {
		out = append(out, cli.Adopted(a))
	}
	return out, err
}
