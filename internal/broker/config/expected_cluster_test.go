package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestExpectedClusterInAContainer(t *testing.T) {
	for _, tt := range []struct{ environ, expected, problem string }{
		{environ: "CLUSTER_ID=a KAFKA_CLUSTER_ID=b"}, // as Compose files found a cluster
		{environ: "MOLDAU_EXPECTED_CLUSTER_ID="},
		{environ: "KAFKA_EXPECTED_CLUSTER_ID=a MOLDAU_EXPECTED_CLUSTER_ID=", expected: "a"},
		{environ: "MOLDAU_EXPECTED_CLUSTER_ID=a", expected: "a"},
		{environ: "CLUSTER_ID=a KAFKA_EXPECTED_CLUSTER_ID=a", expected: "a"},
		{environ: "CLUSTER_ID=a MOLDAU_EXPECTED_CLUSTER_ID=b", problem: "it is b, but CLUSTER_ID is a"},
		{environ: `MOLDAU_EXPECTED_CLUSTER_ID="a"`, problem: "is not a cluster id"},
		{environ: "MOLDAU_CLUSTER_ID=a", problem: ExpectedClusterSetting},
	} {
		environ := strings.Fields(tt.environ)
		b, err := NewInContainer(environ, nil, ReadEnviron(environ))
		if (err == nil) != (tt.problem == "") || !strings.Contains(fmt.Sprint(err), tt.problem) {
			t.Errorf("%s: got %v, want %q", tt.environ, err, tt.problem)
		} else if err == nil && b.ExpectedCluster != tt.expected {
			t.Errorf("%s: it expects %q, want %q", tt.environ, b.ExpectedCluster, tt.expected)
		}
	}
}
