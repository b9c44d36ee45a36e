package store

import (
	"bytes"
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/kclient"
	"github.com/moldau/moldau/internal/registry/state"
)

// restoredIDs is how many ids are left out after a restore. Producers and other systems may still
// have those that were given out after the restore point.
const restoredIDs = 100_000

var barrierKey = state.Barrier().Key

// epochs has the leader epochs of the last record of the topic, and of the last that was no barrier.
type epochs struct{ last, changed atomic.Int32 }

func (e *epochs) note(r *kgo.Record) {
	e.last.Store(r.LeaderEpoch)
	if !bytes.Equal(r.Key, barrierKey) {
		e.changed.Store(r.LeaderEpoch)
	}
}

// skipRestoredIDs leaves ids out if the topic has been restored since its last change. The last record
// must be a barrier that was just written.
func (s *Store) skipRestoredIDs(ctx context.Context) error {
	if s.epochs.last.Load()-s.epochs.changed.Load() <= kclient.RestoreEpochsMin {
		return nil
	}
	if err := s.producer.BeginTransaction(); err != nil {
		return err
	}
	s.topic.Logger.Warn("the registry's topic was restored; skipping the ids that may have been given out after the restore point",
		"topic", s.topic.Name, "ids", restoredIDs)
	return s.produceAndCommit(ctx, recordsFor(s.topic.Name, s.State().SkipIDs(restoredIDs)))
}
