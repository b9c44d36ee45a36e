package replica

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/vfs"
)

func TestAFollowerReplicatesWhileItSavesItsLogStart(t *testing.T) {
	const checkpoint = "log-start-offset-checkpoint"
	for name, hinder := range map[string]func(*vfs.Fault) (release func()){
		"a slow disk": func(fs *vfs.Fault) func() {
			gate := make(chan struct{})
			fs.SetHook(func(e vfs.Event) {
				if strings.Contains(e.Name, checkpoint) {
					<-gate
				}
			})
			return func() { close(gate) }
		},
		"no file descriptors": func(fs *vfs.Fault) func() {
			return fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate}, Path: checkpoint + "*", Err: syscall.EMFILE}).Remove
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 2, partition.DurabilityOS, func(c *cluster) {
				c.topic(1)
				c.until("the follower is in sync", func() bool { return c.inSync(0) == 2 })
				leader := c.partition(1, 0)
				low := func() ids.Offset {
					low, _, _ := leader.LowWatermark()
					return low
				}
				release := hinder(c.members[1].fs)
				for start := range ids.Offset(4) {
					if _, err := leader.DeleteRecords(start); err != nil {
						c.t.Error(err)
					}
					told, err := c.produce(1, 0, -1, 2)
					time.Sleep(100 * time.Millisecond)
					if err != nil || len(told) == 0 || <-told != nil {
						c.t.Errorf("no acknowledgement after deleting below %d: %v", start, err)
					}
				}
				if low() != 0 {
					c.t.Errorf("records below %d count as deleted, but a crash would bring them back", low())
				}
				release()
				c.until("the follower reports the last start", func() bool { return low() == 3 })
				saved, err := vfs.ReadFile(c.members[1].fs, "/data/"+checkpoint, 1<<10)
				if !strings.HasSuffix(string(saved), " 0 3\n") {
					c.t.Errorf("the checkpoint is %q: %v", saved, err)
				}
			})
		})
	}
}

func TestAFollowerDoesNotReportALogStartThatItFailedToSave(t *testing.T) {
	inBubble(t, 2, partition.DurabilityOS, func(c *cluster) {
		c.topic(1)
		if _, err := c.produce(1, 0, 1, 2); err != nil {
			c.t.Fatal(err)
		}
		c.whole(0)
		leader := c.partition(1, 0)
		fault := c.members[1].fs.Inject(vfs.Rule{Ops: []vfs.Op{vfs.OpCreate}, Path: "log-start-*", Err: syscall.EMFILE})
		if _, err := leader.DeleteRecords(2); err != nil {
			c.t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if low, _, _ := leader.LowWatermark(); low != 0 {
			c.t.Errorf("records below %d count as deleted, but a crash would bring them back", low)
		}
		fault.Remove()
		c.until("the follower reports the start", func() bool {
			low, _, _ := leader.LowWatermark()
			return low == 2
		})
	})
}
