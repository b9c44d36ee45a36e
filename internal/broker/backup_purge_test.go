package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/kafka/backupapi"
)

func TestPurgeSparesTheNewestPointOfARestoredTopic(t *testing.T) {
	t.Parallel()
	withExpiringBackup(t, func(t *testing.T, c *tieredCluster) {
		c.writeSegment()
		b := c.nodes[c.anyNode()].brokerRole
		_, err := b.backupCommand(t.Context(), backupapi.Command{Op: backupapi.OpRestoreTopic, Topic: "t", As: "copy"})
		c.must(err)
		point, err := b.backup.Now(t.Context())
		c.must(err)
		cl := c.client(c.anyNode())
		defer cl.Close()
		for deadline := time.Now().Add(expiryRetention); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
			deleted, err := admin.DeleteTopics(t.Context(), cl, []string{"t"}, true, clusterPatience)
			c.must(err)
			if strings.Contains(fmt.Sprint(deleted[0].Err), "still reads that backup") {
				continue
			}
			c.must(deleted[0].Err)
			state := c.backupState()
			if state.Latest.Number <= max(point.Number, state.Holds[0].Until) || !slices.Equal(deleted[0].Outcome.Borrowers, []string{"copy"}) {
				t.Errorf("purged at %+v, with %+v", state, deleted[0].Outcome)
			}
			return
		}
		t.Error("the purge is still refused")
	})
}
