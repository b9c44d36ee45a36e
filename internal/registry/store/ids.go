package store

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/topiclog"
	"github.com/moldau/moldau/internal/registry/state"
)

// idsTopic has a copy of the highest id of each context, which outlives the loss of the main topic.
func (s *Store) idsTopic() string { return s.topic.Name + "_ids" }

// readIDs returns the state of idsTopic, which it creates if that is missing.
func (s *Store) readIDs(ctx context.Context) (*state.State, error) {
	topic := s.topic
	topic.Name, topic.Configs = s.idsTopic(), nil
	machine := state.NewMachine()
	log, _, err := topiclog.Open(ctx, topic, func(r *kgo.Record) error {
		return machine.Apply(state.Record{Key: r.Key, Value: r.Value}, 0)
	})
	if err != nil {
		return nil, err
	}
	defer log.Close()
	err = log.SyncCommitted(ctx)
	return machine.State(), err
}

// findLostIDs compares the topic with idsTopic, if that exists. It reads idsTopic first, so that a
// concurrent write cannot look like a loss.
func (s *Store) findLostIDs(ctx context.Context) error {
	_, err := s.topicID(ctx, s.idsTopic())
	var used *state.State
	if err == nil {
		used, err = s.readIDs(ctx)
	}
	if err != nil {
		return ctx.Err() // the first write reads the topic again, and reports what is wrong
	}
	if used.IDsAbove(s.State()) > 0 {
		// A commit reaches the two topics at different times, so this waits for open transactions.
		if err := s.log.Sync(ctx); err != nil {
			return err
		}
	}
	s.noteLostIDs(used)
	return nil
}

func (s *Store) noteLostIDs(used *state.State) {
	if lost := int64(used.IDsAbove(s.State())); lost > s.lostIDs.Load() {
		s.lostIDs.Store(lost)
		s.topic.Logger.Error("the registry's topic has lost schemas, and records with their ids cannot be read; import them from a copy. Their ids are not used again",
			"topic", s.topic.Name, "ids", lost)
	}
}

// LostIDs returns how many ids this instance has found missing from the end of the topic.
func (s *Store) LostIDs() int { return int(s.lostIDs.Load()) }

// alignIDs returns the records that give both topics the highest ids that either has. The state must
// be current.
func (s *Store) alignIDs(ctx context.Context) ([]*kgo.Record, error) {
	now := s.State()
	records := recordsFor(s.topic.Name, now.MarkIDs())
	if s.idsDenied {
		return records, nil
	}
	used, err := s.readIDs(ctx)
	if ctx.Err() != nil {
		return nil, fmt.Errorf("reading topic %q: %w", s.idsTopic(), ctx.Err())
	} else if err != nil {
		s.denyIDs(err)
		return records, nil
	}
	s.noteLostIDs(used)
	records = append(records, recordsFor(s.topic.Name, used.MarksAbove(now))...)
	return append(records, recordsFor(s.idsTopic(), now.MarksAbove(used))...), nil
}

// denyIDs goes on without idsTopic, which the cluster refuses.
func (s *Store) denyIDs(err error) {
	s.idsDenied = true
	s.topic.Logger.Warn("ids would be used again if the registry's topic were lost; give the registry's user Create, Read and Write on this topic, and restart",
		"topic", s.idsTopic(), "err", err)
}
