package copier

import (
	"errors"
	"sync"
	"time"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	startsInterval = time.Second
	// startRaisesMax is how many logs are trimmed at once. Those of one directory share a checkpoint write.
	startRaisesMax = 64
)

// followStarts deletes what the source has deleted. That waits for the disk, so it is not done in the lanes.
func (c *Copier) followStarts() {
	for kclient.Sleep(c.ctx, startsInterval) {
		var raises sync.WaitGroup
		slots := make(chan struct{}, startRaisesMax)
		for _, p := range c.activeParts() {
			start := p.wantedStart()
			if start <= p.replica.Log().StartOffset() {
				continue
			}
			slots <- struct{}{}
			raises.Go(func() {
				c.raiseStart(p, start)
				<-slots
			})
		}
		raises.Wait()
	}
}

func (p *part) wantedStart() ids.Offset {
	committed := p.replica.Log().HighWatermark()
	p.seen.Lock()
	defer p.seen.Unlock()
	if p.replica.Policy().Link.OwnRetention {
		return min(p.seen.firstStart, committed)
	}
	return min(p.seen.start, committed)
}

func (c *Copier) raiseStart(p *part, start ids.Offset) {
	err := p.replica.DeleteCopied(start)
	if attached, ok := errors.AsType[*partition.AttachedError](err); ok {
		at := metadata.RemotePartition{Topic: p.key.Topic, Partition: p.key.Partition}
		err = c.pair.Controller.RaiseStart(c.ctx, at, attached.Epoch, attached.Start)
	}
	if err != nil && c.ctx.Err() == nil {
		c.pair.Logger.Debug("cannot follow the source's log start offset; retrying", "partition", p.replica.TopicPartition().String(), "cause", err)
	}
}
