package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/internal/broker"
	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/clitest"
	"github.com/moldau/moldau/internal/cli/nodecmd"
	"github.com/moldau/moldau/internal/cli/remote"
	"github.com/moldau/moldau/internal/client/kclient"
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

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){
		"moldau": func() {
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
			defer stop()
			p := &Program{Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Environ: os.Environ(), Version: "1.2.3", Nodes: fakeRuntime{}}
			if dir := os.Getenv("FAKE_SOCKETS"); dir != "" {
				p.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
					return new(net.Dialer).DialContext(ctx, "unix", clitest.FakeSocket(dir, address))
				}
			}
			os.Exit(p.Main(ctx, os.Args[1:]))
		},
	})
}

// kafkaEnv names the brokers of an Apache Kafka for TestKafkaScripts, which deletes all of their
// topics and groups. test/compat/cli/kafka.sh sets it.
const kafkaEnv = "SCRATCH_KAFKA_BROKERS"

// TestScripts runs testdata/script: usage, errors, and what only Moldau can do. A script has no
// broker until it starts one with the command cluster.
func TestScripts(t *testing.T) {
	testscript.Run(t, scriptParams("testdata/script", func(*testscript.Env) error { return nil }))
}

// TestKafkaScripts runs testdata/kafka: the scripts that speak only the Kafka protocol. Each has an
// empty cluster of one broker, which is Moldau unless kafkaEnv is set.
func TestKafkaScripts(t *testing.T) {
	var turn sync.Mutex // scripts share an Apache Kafka one at a time
	testscript.Run(t, scriptParams("testdata/kafka", func(env *testscript.Env) error {
		brokers := os.Getenv(kafkaEnv)
		if brokers == "" {
			_, err := startScriptCluster(env.Setenv, env.Defer)
			return err
		}
		turn.Lock()
		env.Defer(turn.Unlock)
		env.Setenv(remote.BrokersEnv, brokers)
		return emptyCluster(t.Context(), brokers)
	}))
}

func scriptParams(dir string, setup func(*testscript.Env) error) testscript.Params {
	return testscript.Params{
		Dir: dir, RequireExplicitExec: true, Cmds: scriptCommands,
		Condition: func(name string) (bool, error) {
			if name != "kafka" {
				return false, fmt.Errorf("unknown condition %q", name)
			}
			return os.Getenv(kafkaEnv) != "", nil
		},
		Setup: func(env *testscript.Env) error {
			env.Setenv("FAKE_LOG", filepath.Join(env.WorkDir, "fake.log"))
			sockets, err := os.MkdirTemp("", "") // the work directory's name may be too long for a socket's
			if err != nil {
				return err
			}
			env.Defer(func() { os.RemoveAll(sockets) })
			env.Values[scriptState{}] = new(scriptState)
			env.Setenv("SOCKETS", sockets)
			env.Setenv("XDG_CONFIG_HOME", filepath.Join(env.WorkDir, "config"))
			env.Setenv("TMPDIR", filepath.Join(env.WorkDir, "tmp"))
			return errors.Join(os.Mkdir(filepath.Join(env.WorkDir, "tmp"), 0o755), setup(env))
		},
	}
}

// startScriptCluster starts an embedded cluster for the rest of a script.
func startScriptCluster(setenv func(name, value string), atEnd func(func()), opts ...embedded.Option) (*embedded.Cluster, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cluster, err := embedded.New(ctx, opts...)
	if err != nil {
		return nil, err
	}
	atEnd(func() { cluster.Close() })
	setenv(remote.BrokersEnv, strings.Join(cluster.Addrs(), ","))
	return cluster, nil
}

// emptyCluster deletes all topics and groups. A group whose member was killed stays until that
// member's session ends.
func emptyCluster(ctx context.Context, brokers string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	for admin := kadm.NewClient(client); ; {
		topics, topicsErr := admin.ListTopics(ctx)
		groups, groupsErr := admin.ListGroups(ctx)
		if topicsErr == nil && groupsErr == nil && len(topics)+len(groups) == 0 {
			return nil
		}
		_, _ = admin.DeleteGroups(ctx, groups.Groups()...) // the next round shows what is left
		_, _ = admin.DeleteTopics(ctx, topics.Names()...)
		if !kclient.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("topics %v and groups %v remain: %w", topics.Names(), groups.Groups(), errors.Join(topicsErr, groupsErr, ctx.Err()))
		}
	}
}
