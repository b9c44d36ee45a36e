package admin

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// roomMin is the room that a broker wants on a disk before it accepts writes again that it refused for want of room.
const roomMin = 48 << 20

// brokerDirs is what a broker says about its data directories.
type brokerDirs struct {
	broker kmsg.DescribeClusterResponseBroker
	dirs   []kmsg.DescribeLogDirsResponseDir
	err    error
}

// TroubledDir is a data directory that takes no records.
type TroubledDir struct {
	Broker      int32  `json:"broker"`
	Dir         string `json:"dir"`
	UsableBytes int64  `json:"usable_bytes" doc:"-1 if the directory has failed."`
}

// describeDirs asks all brokers that are up at once.
func describeDirs(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) []brokerDirs {
	return askLiveBrokers(members, func(b kmsg.DescribeClusterResponseBroker) brokerDirs {
		req := kmsg.NewPtrDescribeLogDirsRequest()
		req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // none; nil stands for all
		resp, err := req.RequestWith(ctx, client.Broker(int(b.NodeID)))
		if err != nil {
			return brokerDirs{broker: b, err: err}
		}
		return brokerDirs{broker: b, dirs: resp.Dirs}
	})
}

// Disk is the space of the volumes that hold a broker's data directories, in bytes.
type Disk struct{ Used, Total int64 }

// DescribeDisks returns the disks of the brokers that report them. Directories with equal figures are
// taken to share a volume.
func DescribeDisks(ctx context.Context, client *kgo.Client, members []kmsg.DescribeClusterResponseBroker) map[int32]Disk {
	disks := make(map[int32]Disk)
	for _, b := range describeDirs(ctx, client, members) {
		counted := make(map[Disk]bool)
		for _, d := range b.dirs {
			if volume := (Disk{d.TotalBytes - d.UsableBytes, d.TotalBytes}); d.ErrorCode == 0 && d.TotalBytes > 0 && !counted[volume] {
				sum := disks[b.broker.NodeID]
				disks[b.broker.NodeID], counted[volume] = Disk{sum.Used + volume.Used, sum.Total + volume.Total}, true
			}
		}
	}
	return disks
}

func (h *Health) judgeDirs(all []brokerDirs) {
	for _, b := range all {
		if b.err != nil {
			h.wrong(fmt.Sprintf("broker %d is up but did not respond (%v)", b.broker.NodeID, b.err),
				fmt.Sprintf("check that this machine can reach %s:%d, its advertised address", b.broker.Host, b.broker.Port))
		}
		for _, d := range b.dirs {
			at := fmt.Sprintf("the data directory %s of broker %d", d.Dir, b.broker.NodeID)
			switch {
			case d.ErrorCode != 0:
				h.FailedDirs = append(h.FailedDirs, TroubledDir{b.broker.NodeID, d.Dir, -1})
				h.wrong(fmt.Sprintf("%s has failed (%s)", at, ErrorName(kerr.ErrorForCode(d.ErrorCode))), "check the broker's log for the cause, repair the disk, and restart the broker")
			case d.UsableBytes >= 0 && d.UsableBytes < roomMin: // -1 where the broker does not tell
				h.FullDirs = append(h.FullDirs, TroubledDir{b.broker.NodeID, d.Dir, d.UsableBytes})
				h.wrong(fmt.Sprintf("%s has %d MiB left: writes are rejected when a disk is full", at, d.UsableBytes>>20),
					"delete topics, shorten their retention, or make the disk larger")
			}
		}
	}
}
