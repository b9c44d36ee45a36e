package broker

import (
	"context"
	"time"

	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/storage/log"
)

// keepRetained is the step of Start from which on the logs of deleted topics follow the metadata (ADR 0067).
// That takes syncs and recoveries, so it has a goroutine of its own.
func (b *brokerRole) keepRetained(context.Context) error {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		tick := time.NewTicker(retryEvery)
		defer tick.Stop()
		for ctx.Err() == nil {
			b.settleRetained(ctx)
			select {
			case <-b.retainedChanged:
			case <-tick.C:
			case <-ctx.Done():
			}
		}
		for _, key := range b.store.Retained() {
			b.syncRetained(key) // a clean shutdown vouches for them
		}
	}()
	b.onStop(func(context.Context) error {
		cancel()
		<-stopped
		return nil
	})
	return nil
}

// noteRetainedChange wakes the goroutine of keepRetained.
func (b *Broker) noteRetainedChange() {
	if b.brokerRole == nil {
		return
	}
	select {
	case b.brokerRole.retainedChanged <- struct{}{}:
	default:
	}
}

// settleRetained reports the copies that this broker has lost, and syncs, revives or erases the others.
func (b *brokerRole) settleRetained(ctx context.Context) {
	b.metadata.applying.Lock()
	img, retained := b.metadata.pendingImage.Load(), b.store.Retained()
	b.metadata.applying.Unlock()
	var lost []custody.LostCopies
	if !b.store.AnyOffline() {
		lost = custody.FindLostCopies(img, b.cfg.NodeID, retained)
	}
	b.lostCopies.Store(&lost)
	for _, key := range retained {
		_, waits := img.RetainedTopic(key.TopicID)
		_, exists := img.TopicByID(key.TopicID)
		switch {
		case ctx.Err() != nil:
			return
		case waits:
			b.syncRetained(key)
		case exists:
			b.revive(key)
		default:
			b.store.EraseRetained(key)
		}
	}
}

func (b *brokerRole) syncRetained(key log.Retained) {
	if err := b.store.SyncRetained(key); err != nil {
		b.deps.Logger.Warn("cannot sync the log of a deleted topic; retrying", "topic_id", key.TopicID.String(), "partition", key.Partition, "err", err)
	}
}

func (b *brokerRole) revive(key log.Retained) {
	b.metadata.applying.Lock()
	defer b.metadata.applying.Unlock()
	b.coordinators.Elected(b.table.Revive(key, b.metadata.pendingImage.Load()))
}
