package broker

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/disks"
	"github.com/moldau/moldau/internal/control/controller"
)

// usageReporter tells the balancer what is on this broker's disks, when the controller asks. It
// measures in the background, because a slow disk must not delay heartbeats.
type usageReporter struct {
	measure   func() *controller.Usage // nil: nothing is reported
	keeper    *disks.Keeper            // nil: the controller is never asked for help
	measuring atomic.Bool
	measured  atomic.Pointer[controller.Usage] // until a heartbeat takes it
}

// attach adds the last measurement to a heartbeat, once.
func (r *usageReporter) attach(req *kmsg.BrokerHeartbeatRequest) {
	if r.keeper != nil {
		r.keeper.Attach(req)
	}
	if usage := r.measured.Swap(nil); usage != nil {
		controller.SetUsage(req, *usage)
	}
}

// answered starts a measurement if the controller asks for one.
func (r *usageReporter) answered(resp *kmsg.BrokerHeartbeatResponse) {
	if r.keeper != nil {
		r.keeper.Answered(resp)
	}
	if r.measure != nil && controller.UsageWanted(resp) && r.measuring.CompareAndSwap(false, true) {
		go func() {
			defer r.measuring.Store(false)
			r.measured.Store(r.measure())
		}()
	}
}

func (b *brokerRole) measureUsage() *controller.Usage {
	usage := &controller.Usage{Sizes: map[controller.PartitionID]int64{}, Uploaded: map[controller.PartitionID]int64{}}
	for l := range b.store.All() {
		size := l.SizeBytes()
		if size == 0 {
			continue
		}
		id := controller.PartitionID{Topic: l.TopicID(), Partition: l.TopicPartition().Partition}
		usage.Sizes[id] = size
		if remote := l.Remote(); remote.Start < remote.End {
			if waiting, err := l.BytesFrom(remote.End); err == nil && waiting < size {
				usage.Uploaded[id] = size - waiting
			}
		}
	}
	usage.Disks, usage.FreeBytes = b.diskKeeper.Offers()
	return usage
}
