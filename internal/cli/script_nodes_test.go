package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/nodecmd"
	"github.com/moldau/moldau/internal/kafka/backupapi"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// fakeBroker stands for a broker in scripts. It writes to the file FAKE_LOG what is asked of it.
type fakeBroker struct {
	addr   string
	url    string
	node   string // " node 1" where it is one of several
	failed chan error
}

func (f *fakeBroker) Addr() string { return f.addr }

func (f *fakeBroker) HTTPURL() string { return f.url }

func (f *fakeBroker) Failed() <-chan error { return f.failed }

func (f *fakeBroker) Stop(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("asked to stop when it is too late: %w", err)
	}
	note("stopped%s", f.node)
	if os.Getenv("FAKE_FAULT") == "stop" {
		return errors.New("the disk is gone")
	}
	return nil
}

// failOn makes the broker fail once file exists.
func (f *fakeBroker) failOn(file string) {
	for {
		if _, err := os.Stat(file); err == nil {
			f.failed <- errors.New("every data directory is offline; repair one")
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
}

func note(format string, args ...any) {
	f, err := os.OpenFile(os.Getenv("FAKE_LOG"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return
	}
	defer f.Close()
	fmt.Fprintf(f, format+"\n", args...)
}

// fakeRuntime stands in for real nodes in scripts.
type fakeRuntime struct{}

func (fakeRuntime) StartBroker(ctx context.Context, cfg *config.Broker, logger *slog.Logger, _ *slog.LevelVar) (nodecmd.Broker, error) {
	switch os.Getenv("FAKE_FAULT") {
	case "port":
		return nil, fmt.Errorf("listening at %s: %w", cfg.Listeners[0].Address(), syscall.EADDRINUSE)
	case "data":
		return nil, errors.New("data is locked by another process; stop it")
	}
	logger.Debug("starting")
	if os.Getenv("FAKE_FAULT") == "alone" {
		note("waits")
		<-ctx.Done()
		return nil, fmt.Errorf("the quorum does not begin: %w", context.Cause(ctx))
	}
	_, err := os.Stat(cfg.LogDirs[0])
	note("node %d, partitions %d, directory there %v", cfg.NodeID, cfg.NumPartitions, err == nil)
	f := &fakeBroker{addr: cfg.Listeners[0].Address(), failed: make(chan error, 1)}
	if cfg.HTTP.Address != "" && cfg.HTTP.CertFile != "" {
		f.url = "https://" + cfg.HTTP.Address
	} else if cfg.HTTP.Address != "" {
		f.url = "http://" + cfg.HTTP.Address
	}
	if len(cfg.Voters) > 1 {
		f.node = fmt.Sprintf(" node %d", cfg.NodeID)
		note("replicas %d", cfg.DefaultReplicationFactor)
	}
	if os.Getenv("FAKE_FAULT") == fmt.Sprintf("start of node %d", cfg.NodeID) {
		return nil, errors.New("no room")
	}
	if dir := os.Getenv("FAKE_SOCKETS"); dir != "" {
		if err := clitest.ServeFake(cfg, dir); err != nil {
			return nil, err
		}
		go f.failOn(filepath.Join(dir, fmt.Sprintf("fail%d", cfg.NodeID)))
	}
	if os.Getenv("FAKE_FAULT") == "fail" {
		f.failed <- errors.New("every data directory is offline; repair one")
	}
	return f, nil
}

func (fakeRuntime) AdoptTopics(_ context.Context, cfg *config.Broker, _ *slog.Logger, dir string) ([]broker.Adopted, error) {
	if filepath.Base(dir) == "empty" {
		return nil, errors.New("there is no partition directory")
	}
	if filepath.Base(dir) == "half" {
		return []broker.Adopted{{Topic: "orders", ID: ids.UUID{1, 2, 3}, Partitions: 4}}, errors.New("adopt topic payments: partition 0 is missing")
	}
	note("adopt %s of %s", filepath.Base(dir), filepath.Base(cfg.LogDirs[0]))
	return []broker.Adopted{{Topic: "orders", ID: ids.UUID{1, 2, 3}, Partitions: 4, Configs: map[string]string{"retention.ms": "-1", "cleanup.policy": "delete"}}}, nil
}

func (fakeRuntime) RecoverQuorum(_ context.Context, _ *config.Broker, _ *slog.Logger, confirm func(broker.Survivor) error) error {
	err := confirm(broker.Survivor{ClusterID: "fake", Voters: []ids.NodeID{1, 2, 3}, LogEnd: 70, Uncommitted: 2})
	if err == nil {
		note("recovered")
	}
	return err
}

func (fakeRuntime) Restore(ctx context.Context, cfg *config.Broker, options broker.RestoreOptions) (backupapi.Restore, error) {
	return nodecmd.Process{}.Restore(ctx, cfg, options)
}
