package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/bucketclaim"
	"github.com/moldau/moldau/internal/storage/objstore"
	"github.com/moldau/moldau/internal/storage/vfs"
)

// The copy runs first here, and cannot renew the claim, as if the original had been faster.
func TestOriginalLosesNothingToACopyOfTheCluster(t *testing.T) {
	withTieredTopic(t, nil, func(t *testing.T, c *tieredCluster) {
		c.write(4)
		c.onlyRemote()
		c.mustBeTidy()
		c.stopAll()
		var original [3]*vfs.Mem
		for i, disk := range c.disks {
			original[i] = disk.CrashClone(vfs.NoUnsynced, 0)
		}
		guard := func(failing ...string) {
			c.store.SetHook(func(op objstore.Op, key string) objstore.Fault {
				if op == objstore.OpDelete && (strings.HasPrefix(key, "topics/") || strings.HasPrefix(key, "commits/")) {
					t.Errorf("the copy deletes %s", key)
				}
				for _, part := range failing {
					if (op == objstore.OpPut || op == objstore.OpCreate) && strings.Contains(key, part) {
						return objstore.Fault{Err: objstore.ErrInjected}
					}
				}
				return objstore.Fault{}
			})
		}
		guard("owners/")
		c.start(0, 1, 2)
		c.write(2)
		c.onlyRemote()
		guard("owners/", ".manifest") // which makes the leader free expired segments at once
		c.trim(2)
		time.Sleep(tieredGrace)
		guard("owners/")
		time.Sleep(3 * tieredGrace)
		c.stopAll()

		c.store.SetHook(nil)
		c.disks = original
		c.written = 4
		c.start(0, 1, 2)
		c.inSync(0, "t", 3)
		c.leadWith(1, 2, 3)
		c.problemSays(0, "claim-bucket", "--keep local")
		c.claimKeeping(bucketclaim.KeepLocal)
		c.problemSays(0, "<nil>")
		c.write(2)
		c.onlyRemote()
		c.mustRead(0)
		c.mustBeTidy()
	})
}
