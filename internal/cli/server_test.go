package cli

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/moldau/moldau/internal/broker/config"
	"github.com/moldau/moldau/internal/cli/nodecmd"
)

// configSpy keeps the configuration that it is asked to start a broker with, and starts none.
type configSpy struct {
	nodecmd.Runtime
	cfg *config.Broker
}

func (s *configSpy) StartBroker(_ context.Context, cfg *config.Broker, _ *slog.Logger, _ *slog.LevelVar) (nodecmd.Broker, error) {
	s.cfg = cfg
	return nil, errors.New("not started")
}

func serverConfig(t *testing.T, environ []string, flags ...string) *config.Broker {
	t.Helper()
	var spy configSpy
	var out strings.Builder
	p := &Program{Stdout: &out, Stderr: &out, Environ: environ, Nodes: &spy}
	p.Main(t.Context(), append([]string{"server"}, flags...))
	if spy.cfg == nil {
		t.Fatal(out.String())
	}
	return spy.cfg
}

func TestKafkaVariablesNeedTheFlag(t *testing.T) {
	environ := []string{"MOLDAU_NODE_ID=4", "KAFKA_NUM_PARTITIONS=9", "KAFKA_LOG_DIRS=kafka", "CLUSTER_ID=shop"}
	plain := serverConfig(t, environ)
	if plain.NumPartitions != 1 || plain.ClusterID != "" || slices.Contains(plain.LogDirs, "kafka") {
		t.Errorf("without --kafka-env: num.partitions %d, cluster id %q, log.dirs %q; want the defaults", plain.NumPartitions, plain.ClusterID, plain.LogDirs)
	}
	flagged := serverConfig(t, environ, "--kafka-env")
	if flagged.NodeID != 4 || flagged.NumPartitions != 9 || flagged.ClusterID != "shop" || !slices.Equal(flagged.LogDirs, []string{"kafka"}) {
		t.Errorf("with --kafka-env: node %d, num.partitions %d, cluster id %q, log.dirs %q", flagged.NodeID, flagged.NumPartitions, flagged.ClusterID, flagged.LogDirs)
	}
}
