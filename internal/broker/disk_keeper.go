package broker

import (
	"context"
	"slices"
	"sync"

	"github.com/moldau/moldau/internal/broker/disks"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// startMover makes what moves replicas between this broker's disks.
func (b *brokerRole) startMover() {
	rates := replica.MoveRates{
		Requested: func() int64 { return b.current.Load().Throttles.Dirs },
		Planned:   func() int64 { return b.current.Load().Throttles.Balancer },
	}
	b.mover = replica.NewMover(b.table, b.store, rates, b.deps.Logger)
	b.onStop(func(context.Context) error { b.mover.Stop(); return nil })
	b.diskKeeper = disks.NewKeeper(disks.Deps{Store: b.store, Mover: b.mover, Config: b.current.Load, InSync: b.isInSync, Logger: b.deps.Logger})
}

// keepDisks goes on with the moves that the last stop interrupted, and starts new ones from now on.
func (b *brokerRole) keepDisks() {
	b.mover.Resume(func(tp ids.TopicPartition) balance.Reason {
		if l := b.store.Log(tp); l != nil && b.current.Load().Drained(l.DataDir()) {
			return balance.Drained
		}
		return balance.Resumed
	})
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { b.diskKeeper.Run(ctx) })
	b.onStop(func(context.Context) error {
		stop()
		running.Wait()
		return nil
	})
}

func (b *brokerRole) isInSync(key replica.PartitionKey) bool {
	t, ok := b.metadata.Image().TopicByID(key.Topic)
	return ok && int(key.Partition) < len(t.Partitions) && slices.Contains(t.Partitions[key.Partition].ISR, b.cfg.NodeID)
}

// avoidsDir is log.StoreConfig.Avoid.
func (b *Broker) avoidsDir(dir string, tp ids.TopicPartition) bool {
	if b.brokerRole == nil || b.brokerRole.diskKeeper == nil {
		return false
	}
	t, ok := b.metadata.pendingImage.Load().Topic(tp.Topic)
	arriving := ok && int(tp.Partition) < len(t.Partitions) && t.Partitions[tp.Partition].Filling(b.cfg.NodeID)
	return b.brokerRole.diskKeeper.Avoids(dir, arriving)
}
