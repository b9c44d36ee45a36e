package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/streams/internal/topology"
)

// compare warns of each way in which the topology does not fit what earlier ones have stored.
// Topics that the user has deleted since hold nothing to warn of.
func (p *preparer) compare(ctx context.Context, m *manifest, internal []need) error {
	var claimed []string
	for key := range m.entries {
		if name, ok := strings.CutPrefix(key, topicKey); ok {
			claimed = append(claimed, name)
		}
	}
	found, err := p.describe(ctx, claimed)
	if err != nil {
		return err
	}
	p.compareStores(m, found)
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if m.entries[topicKey+name].Kind != repartitionKind || slices.Contains(namesOf(internal), name) {
			continue
		}
		unread, err := p.unread(ctx, name)
		if err != nil {
			return fmt.Errorf("cannot count the unread records of topic %q: %w", name, err)
		}
		if unread > 0 {
			p.warn("the topology no longer reads a repartition topic that has unread records; "+
				"run the earlier topology until it has caught up, or delete the topic", "topic", name, "unread", unread)
		}
	}
	return nil
}

func (p *preparer) compareStores(m *manifest, found map[string]metadata) {
	stateKept := false
	for _, key := range slices.Sorted(maps.Keys(m.entries)) {
		name, ok := strings.CutPrefix(key, storeKey)
		if !ok {
			continue
		}
		stored, store := m.entries[key], p.Topology.Store(name)
		changelog := (&topology.Store{Name: name}).Changelog().In(p.App)
		_, hasState := found[changelog]
		switch {
		case store == nil && hasState:
			p.warn("a store is gone from the topology; if it was renamed, the new one starts empty; "+
				"restore its name, or delete its changelog", "store", name, "topic", changelog)
		case store != nil && (hasState || stored.Global) && store.Layout != stored.Layout:
			p.warn("the layout of a store has changed, so its stored state may not fit; undo the change, or "+p.resetAdvice(),
				"store", name, "stored", stored.Layout, "now", store.Layout)
		}
		stateKept = stateKept || store != nil && hasState
	}
	sources := sourcesOf(p.Topology)
	for _, name := range m.entries[sourcesKey].Topics {
		if stateKept && !slices.Contains(sources, name) {
			p.warn("the topology no longer reads a topic, but its stores keep what was computed from it", "topic", name)
		}
	}
}

// unread returns how many offsets of a topic lie between the group's and the end. Transaction
// markers take offsets, so this is an upper bound of the records.
func (p *preparer) unread(ctx context.Context, topic string) (int64, error) {
	starts, startErr := p.admin.ListStartOffsets(ctx, topic)
	ends, endErr := p.admin.ListEndOffsets(ctx, topic)
	committed, err := p.admin.FetchOffsets(ctx, p.App)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	if err := errors.Join(startErr, starts.Error(), endErr, ends.Error(), err); err != nil {
		return 0, err
	}
	var unread int64
	for partition, end := range ends[topic] {
		unread += max(0, end.Offset-max(starts[topic][partition].Offset, committed[topic][partition].At))
	}
	return unread, nil
}
