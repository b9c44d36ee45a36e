package nodecmd

import (
	"slices"
	"testing"

	"github.com/moldau/moldau/internal/cli/command"
)

func TestKafkaVariablesNeedTheFlag(t *testing.T) {
	env := &command.Env{Environ: []string{"MOLDAU_NODE_ID=4", "KAFKA_NUM_PARTITIONS=9", "KAFKA_LOG_DIRS=kafka", "CLUSTER_ID=shop"}}
	plain, err := (&configFlags{}).load(env, nil)
	if err != nil {
		t.Fatal(err)
	}
	if plain.NumPartitions != 1 || plain.ClusterID != "" || slices.Contains(plain.LogDirs, "kafka") {
		t.Errorf("without --kafka-env: num.partitions %d, cluster id %q, log.dirs %q; want the defaults", plain.NumPartitions, plain.ClusterID, plain.LogDirs)
	}
	flagged, err := (&configFlags{kafkaEnv: true}).load(env, nil)
	if err != nil {
		t.Fatal(err)
	}
	if flagged.NodeID != 4 || flagged.NumPartitions != 9 || flagged.ClusterID != "shop" || !slices.Equal(flagged.LogDirs, []string{"kafka"}) {
		t.Errorf("with --kafka-env: node %d, num.partitions %d, cluster id %q, log.dirs %q", flagged.NodeID, flagged.NumPartitions, flagged.ClusterID, flagged.LogDirs)
	}
}
