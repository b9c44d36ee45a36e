package broker

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/aside"
)

// The bucket wins against a leader that is behind it, so the restore would erase the replica.
func TestSetAsideReplicaBehindTheBucketIsNotRestored(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		behind := aside.Replica{Name: "t-0.stray", Topic: "t", TopicID: c.key().Topic, EndOffset: 3}
		if _, err := c.nodes[0].brokerRole.restore(t.Context(), behind); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("restoring: %v", err)
		}
		c.write(1)
		c.mustRead(0)
	})
}
