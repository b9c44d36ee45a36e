package runtime

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/disk"
	"github.com/moldau/moldau/streams/internal/group"
	"github.com/moldau/moldau/streams/internal/restore"
)

// These are variables so that the tests of package integration can shorten them.
var (
	// HousekeepingInterval is how often repartition topics are purged and unused state is dropped.
	HousekeepingInterval = 30 * time.Second
	// KeepUnused is how long the state of a task stays after the task has left, in case it returns.
	KeepUnused = 10 * time.Minute
)

// purgeRepartitions deletes the committed records of repartition topics, which have no retention.
// If that fails, the next purge after a commit catches up.
func (p *processor) purgeRepartitions() {
	var offsets kadm.Offsets
	for _, s := range p.slots {
		if s.active == nil {
			continue
		}
		for _, in := range s.active.inputs {
			if committed := in.committed.Load(); in.internal && committed > in.purged {
				offsets.Add(kadm.Offset{Topic: in.Topic, Partition: in.cursor.Number, At: committed})
				in.purged = committed
			}
		}
	}
	if len(offsets) == 0 {
		return
	}
	p.helpers.Go(func() {
		ctx, cancel := context.WithTimeout(p.ctx, 30*time.Second)
		defer cancel()
		deleted, err := kadm.NewClient(p.client).DeleteRecords(ctx, offsets)
		if err == nil {
			err = deleted.Error()
		}
		if err != nil && p.ctx.Err() == nil {
			p.log.Warn("cannot delete the processed records of repartition topics; they take disk space until that works", "err", err)
		}
	})
}

// dropUnused drops the local state that no task has used for KeepUnused.
func (p *processor) dropUnused(now time.Time) error {
	if p.assignment == nil {
		return nil
	}
	partitions, err := p.local.Partitions()
	if err != nil {
		return cluster.Fatal(err)
	}
	unused := map[disk.Partition]time.Time{}
	for _, partition := range partitions {
		store := p.cfg.Topology.Store(partition.Store)
		if store != nil && (store.Global || p.slots[group.TaskID{Subtopology: p.layout.homes[store], Partition: partition.Partition}] != nil) {
			continue
		}
		if since := cmp.Or(p.unused[partition], now); now.Sub(since) < KeepUnused {
			unused[partition] = since
			if err := p.local.Unload(partition); err != nil {
				return cluster.Fatal(err)
			}
			continue
		}
		if err := p.local.Drop(partition); err != nil {
			return cluster.Fatal(err)
		}
		p.log.Info("dropped the state of a task that has left", "store", partition.Store, "partition", partition.Partition)
	}
	p.unused = unused
	return nil
}

// localState reports the state that the instance has, whether or not it has the tasks. What cannot
// be read counts as absent: the task that opens it deals with the error.
func (s *session) localState() (states []group.LocalState) {
	partitions, _ := s.local.Partitions()
	offsets := map[group.TaskID]int64{}
	for _, p := range partitions {
		store := s.cfg.Topology.Store(p.Store)
		if store == nil || store.Global {
			continue
		}
		checkpoint, _ := restore.Load(s.local.Backend(store, p.Partition), s.layout.Topics[store.Changelog().In(s.cfg.App)].ID)
		if len(checkpoint.Offsets) > 0 {
			offsets[group.TaskID{Subtopology: s.layout.homes[store], Partition: p.Partition}] += checkpoint.Offsets[0]
		}
	}
	for id, sum := range offsets {
		states = append(states, group.LocalState{TaskID: id, Offsets: sum})
	}
	return states
}
