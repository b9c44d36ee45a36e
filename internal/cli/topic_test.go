package cli

import (
	"strings"
	"testing"

	"github.com/moldau/moldau/embedded"
	"github.com/moldau/moldau/test/harness/virtual"
)

func TestCreateWarnsOfOneReplica(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		single, three := startCluster(t), startCluster(t, embedded.Nodes(3))
		const want = `warning: topic "one" has one replica on a cluster of 3 brokers`
		if got := three.ok("", "topic", "create", "one", "-r", "1").stderr; !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %s", got, want)
		}
		if got := three.ok("", "topic", "create", "two", "-r", "2").stderr + single.ok("", "topic", "create", "one").stderr; got != "" {
			t.Errorf("needless warning: %s", got)
		}
	})
}
