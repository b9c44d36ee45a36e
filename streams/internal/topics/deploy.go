package topics

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/moldau/moldau/streams/internal/lineage"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Local is the stores in an instance's state directory, while no task uses them.
type Local interface {
	Copies() (map[lineage.StorePartition]lineage.Copy, error)
	// Export passes the content of a copy to write, a part at a time.
	Export(p lineage.StorePartition, write func([]state.Pair) error) error
	// Rebase notes that a copy has another changelog now.
	Rebase(p lineage.StorePartition, to lineage.Copy) error
}

// deploy makes the brokers ready for a topology that has passed the checks.
func (p *preparer) deploy(ctx context.Context, s *survey) error {
	// The manifest has the journal's ID, so the journal is the one topic that precedes its claim.
	if err := p.ensure(ctx, s, s.internal[:1]); err != nil {
		return err
	}
	journal := s.found[s.internal[0].name]
	starts, err := p.startRecords(ctx, s)
	if err != nil {
		return err
	}
	if _, err := appendTo(ctx, p.client, journal, 0, slices.Concat(s.verdict.Withdrawn, starts)); err != nil {
		return err
	}
	// The manifest may be all that shows these stores to need it.
	if err := p.rescue(ctx, s, s.verdict.Rescues); err != nil {
		return err
	}
	if changes := s.manifest.changes(p.Topology, s.plan, s.internal, journal.id); len(changes) > 0 {
		if _, err := appendTo(ctx, p.client, s.manifest.topic, 0, changes); err != nil {
			return err
		}
		// Of two applications that claim a topic at once, at least one sees the other now.
		if err := p.checkRivals(ctx, s.internal); err != nil {
			return err
		}
	}
	return p.ensure(ctx, s, s.internal)
}

// ensure creates those of the topics that the survey has not found, and adds them to it.
func (p *preparer) ensure(ctx context.Context, s *survey, needs []need) error {
	missing := slices.DeleteFunc(slices.Clone(needs), func(t need) bool { return s.found[t.name].partitions > 0 })
	if err := p.create(ctx, missing); err != nil {
		return err
	}
	// This waits here, and not in another attempt, which would no longer find the topics missing.
	wait := *p
	return wait.retry(ctx, func() error {
		found, err := describe(ctx, p.client, namesOf(missing))
		if err == nil && len(found) < len(missing) {
			err = fmt.Errorf("the topics %q are not yet known to all brokers", namesOf(missing))
		}
		maps.Copy(s.found, found)
		return err
	})
}

// startRecords fixes the start positions for all partitions at once, so that one which is added
// later starts at its beginning, and a restart before the first commit skips nothing.
func (p *preparer) startRecords(ctx context.Context, s *survey) (records []state.Pair, err error) {
	for _, source := range s.verdict.Unstarted {
		var listed kadm.ListedOffsets
		switch source.Start {
		case topology.Retained:
			listed, err = p.admin.ListStartOffsets(ctx, source.Topic)
		case topology.Latest:
			listed, err = p.admin.ListCommittedOffsets(ctx, source.Topic)
		default:
			listed, err = p.admin.ListOffsetsAfterMilli(ctx, int64(source.Start), source.Topic)
		}
		if err = cmp.Or(err, listed.Error()); err != nil {
			return nil, fmt.Errorf("cannot find the start position in topic %q: %w", source.Topic, err)
		}
		start := lineage.SavedStart{TopicID: s.facts.Topics[source.Topic].ID}
		for number := range source.Partitions {
			at, ok := listed.Lookup(source.Topic, number)
			if !ok || at.Offset < 0 {
				return nil, fmt.Errorf("cannot find the start position in topic %q, partition %d", source.Topic, number)
			}
			start.Offsets = append(start.Offsets, at.Offset)
		}
		records = append(records, start.Record(source.Topic))
	}
	return records, nil
}

// rescue writes local copies to the changelogs that replace deleted ones. The journal learns of a
// copy when it is complete, and the copy keeps its old checkpoint until then, so an interrupted
// rescue is repeated.
func (p *preparer) rescue(ctx context.Context, s *survey, rescues []lineage.Rescue) error {
	for _, r := range rescues {
		name := s.plan.Store(r.Store).Changelog
		needs := slices.DeleteFunc(slices.Clone(s.internal), func(t need) bool { return t.name != name })
		if _, err := appendTo(ctx, p.client, s.manifest.topic, 0, s.manifest.claim(nil, name)); err != nil {
			return err
		}
		if err := p.ensure(ctx, s, needs); err != nil {
			return err
		}
		saved := r.Saved
		saved.Changelog, saved.End = s.found[name].id, 0
		err := p.Local.Export(r.StorePartition, func(pairs []state.Pair) (err error) {
			saved.End, err = appendTo(ctx, p.client, s.found[name], r.Number, pairs)
			return err
		})
		if err != nil {
			return err
		}
		if _, err := appendTo(ctx, p.client, s.found[s.internal[0].name], 0, []state.Pair{saved.Record(r.StorePartition)}); err != nil {
			return err
		}
		if err := p.Local.Rebase(r.StorePartition, lineage.Copy{Changelog: saved.Changelog, Offset: saved.End}); err != nil {
			return permanentError{err}
		}
		p.Logger.Info("wrote a store to its new changelog", "store", r.Store, "partition", r.Number)
	}
	return nil
}
