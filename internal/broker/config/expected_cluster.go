package config

import (
	"strings"

	"github.com/moldau/moldau/internal/base/settings"
)

// ExpectedClusterSetting names the existing cluster that a node belongs to. It is not called
// cluster.id, because Compose files set KAFKA_CLUSTER_ID for clusters that are yet to be founded.
const ExpectedClusterSetting = "expected.cluster.id"

func (b *Broker) resolveExpectedCluster() error {
	b.ExpectedCluster = b.values.str(ExpectedClusterSetting)
	if b.ExpectedCluster != "" && !clusterIDPattern().MatchString(b.ExpectedCluster) {
		return b.problem(ExpectedClusterSetting, "%.80q is not a cluster id; use the cluster_id that moldau cluster health -o json prints, without quotes", b.ExpectedCluster)
	}
	return nil
}

// checkClusterIDs fails if a container is given two different ids.
func (b *Broker) checkClusterIDs() error {
	if b.ClusterID != "" && b.ExpectedCluster != "" && b.ClusterID != b.ExpectedCluster {
		return b.problem(ExpectedClusterSetting, "it is %s, but %s is %s; make them equal, or unset %[2]s", b.ExpectedCluster, clusterIDEnv, b.ClusterID)
	}
	return nil
}

// clearsExpectedCluster reports whether e would replace an id with nothing, as a template's unset variable does.
func (l *loader) clearsExpectedCluster(e settings.Entry) bool {
	return e.Name == ExpectedClusterSetting && strings.TrimSpace(e.Value) == "" && strings.TrimSpace(l.entries[e.Name].Value) != ""
}
