package broker

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/disks"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/balance"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// startMover makes what moves replicas between this broker's disks.
func (b *brokerRole) startMover() {
	rates := replica.MoveRates{
		Requested: func() int64 { return b.current.Load().Throttles.Dirs },
		Planned:   func() int64 { return b.current.Load().Throttles.Balancer },
	}
	b.mover = replica.NewMover(b.table, guardedMoves{Store: b.store, standsIn: b.standsIn}, rates, b.deps.Logger)
	b.onStop(func(context.Context) error { b.mover.Stop(); return nil })
	b.diskKeeper = disks.NewKeeper(disks.Deps{Store: b.store, Mover: b.mover, Config: b.current.Load, InSync: b.isInSync, StandsIn: b.standsIn, Logger: b.deps.Logger})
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

// standsIn is disks.Deps.StandsIn.
func (b *brokerRole) standsIn(tp ids.TopicPartition) bool {
	img := b.metadata.pendingImage.Load() // a stand-in is created before its image is published
	self, registered := img.Broker(b.cfg.NodeID)
	t, ok := img.Topic(tp.Topic)
	if !registered || !ok || int(tp.Partition) >= len(t.Partitions) || tp.Partition < 0 {
		return false
	}
	p := t.Partitions[tp.Partition]
	gone := p.Leader == ids.NoNode && p.Directory(self.ID) == metadata.GoneDirectory
	return gone || b.diskFault(self, t, tp.Partition) != ""
}

// guardedMoves refuses to move a stand-in. Its copy would pass for newer than the real replica when that is back.
type guardedMoves struct {
	*log.Store
	standsIn func(ids.TopicPartition) bool
}

// BeginMove implements replica.Moves.
func (g guardedMoves) BeginMove(tp ids.TopicPartition, dir string) (*log.Move, error) {
	if g.standsIn(tp) {
		return nil, fmt.Errorf("the records of %s are on a disk that is missing: %w", tp, kerr.KafkaStorageError)
	}
	return g.Store.BeginMove(tp, dir)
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
