package topics

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/moldau/moldau/streams/internal/lineage"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

// The manifest has a record for each fact, not one for all, so that instances with different
// topologies cannot overwrite each other's claims. moldau streams reads the same format.
const (
	manifestSuffix  = "-streams-manifest"
	manifestVersion = 1

	topicKey   = "topic:" // followed by the name of an internal topic
	storeKey   = "store:" // followed by the name of a store
	sourcesKey = "sources"
	resetKey   = "reset" // written when a reset begins, which ends by deleting the manifest
)

// entry is the value of a record of the manifest.
type entry struct {
	Version int      `json:"version"`
	Kind    kind     `json:"kind,omitempty"`   // of a topic
	Layout  string   `json:"layout,omitempty"` // of a store
	Global  bool     `json:"global,omitempty"` // of a store
	Topics  []string `json:"topics,omitempty"` // of sources
	// Whole has the sources that a reset to a time must leave at their beginning.
	Whole        []string        `json:"whole,omitempty"`
	Stores       []string        `json:"stores,omitempty"` // of sources: those with a changelog
	Repartitions []string        `json:"repartitions,omitempty"`
	Journal      lineage.TopicID `json:"journal_id,omitzero"` // of sources
}

type manifest struct {
	topic   metadata
	entries map[string]entry
}

func (m *manifest) claims(topic string) bool {
	_, ok := m.entries[topicKey+topic]
	return ok
}

// foreignError says that a topic with the name of a manifest holds something else.
type foreignError struct {
	topic  string
	offset int64
}

func (e foreignError) Error() string {
	return fmt.Sprintf("topic %q cannot be the application's manifest: the record at offset %d is not part of one; "+
		"if the topic has another purpose, rename the application", e.topic, e.offset)
}

// openManifest reads the application's manifest, which it creates unless it only compares.
func (p *preparer) openManifest(ctx context.Context) (*manifest, error) {
	t := need{name: p.App + manifestSuffix, user: "the application", kind: manifestKind, partitions: 1}
	found, err := describe(ctx, p.client, []string{t.name})
	if err != nil {
		return nil, err
	}
	if _, ok := found[t.name]; !ok {
		if p.readOnly {
			return &manifest{entries: map[string]entry{}}, nil
		}
		if err := p.create(ctx, []need{t}); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("topic %q is not yet known to all brokers", t.name)
	}
	if _, err := p.inspect(ctx, []need{t}); err != nil {
		return nil, err
	}
	m, err := p.readManifest(ctx, found[t.name])
	if err != nil {
		return nil, err
	}
	if _, ok := m.entries[resetKey]; ok {
		return nil, permanentf("a reset of the application has not finished, so its offsets and its state may disagree; "+
			"wait for it, or run `moldau streams reset %s` again", p.App)
	}
	return m, nil
}

func (p *preparer) readManifest(ctx context.Context, topic metadata) (*manifest, error) {
	records, err := fetchAll(ctx, p.client, topic)
	if err != nil {
		return nil, fmt.Errorf("cannot read topic %q: %w", topic.name, err)
	}
	m := &manifest{topic: topic, entries: map[string]entry{}}
	for _, r := range records {
		if r.Value == nil {
			delete(m.entries, string(r.Key))
			continue
		}
		var e entry
		err := json.Unmarshal(r.Value, &e)
		key := string(r.Key)
		if e.Version > manifestVersion {
			return nil, permanentf("manifest %q has format %d, and this version of the library reads format %d; run the newer version",
				topic.name, e.Version, manifestVersion)
		}
		known := key == sourcesKey || key == resetKey || strings.HasPrefix(key, topicKey) || strings.HasPrefix(key, storeKey)
		if err != nil || e.Version != manifestVersion || !known {
			return nil, permanentError{foreignError{topic.name, r.Offset}}
		}
		m.entries[key] = e
	}
	return m, nil
}

// changes returns the records that make m describe a topology. Entries of earlier ones stay.
func (m *manifest) changes(t *topology.Topology, plan *lineage.Plan, internal []need, journal lineage.TopicID) []state.Pair {
	sources := entry{Topics: sourcesOf(plan), Whole: plan.WholeSources(), Journal: journal}
	for _, store := range plan.Stores {
		sources.Stores = append(sources.Stores, store.Name)
	}
	for _, source := range plan.Sources {
		if source.Internal {
			sources.Repartitions = append(sources.Repartitions, source.Topic)
		}
	}
	slices.Sort(sources.Stores)
	slices.Sort(sources.Repartitions)
	records := m.set(nil, sourcesKey, sources)
	for _, topic := range internal {
		records = m.claim(records, topic.name)
	}
	for _, sub := range slices.Concat(t.Subtopologies, t.Globals) {
		for _, s := range sub.Stores {
			records = m.set(records, storeKey+s.Name, entry{Layout: s.Layout, Global: s.Global})
		}
	}
	return records
}

// set changes an entry, and appends its record unless the manifest has it already.
func (m *manifest) set(records []state.Pair, key string, e entry) []state.Pair {
	if e.Version = manifestVersion; reflect.DeepEqual(m.entries[key], e) {
		return records
	}
	m.entries[key] = e
	value, _ := json.Marshal(e) // An entry always encodes.
	return append(records, state.Pair{Key: []byte(key), Value: value})
}

// claim is set for an internal topic, whose name ends in the kind that the manifest gives it.
func (m *manifest) claim(records []state.Pair, topic string) []state.Pair {
	return m.set(records, topicKey+topic, entry{Kind: kind(topic[strings.LastIndexByte(topic, '-')+1:])})
}

// claimed returns the topics that the manifest claims, in order.
func (m *manifest) claimed() (topics []string) {
	for _, key := range slices.Sorted(maps.Keys(m.entries)) {
		if name, ok := strings.CutPrefix(key, topicKey); ok {
			topics = append(topics, name)
		}
	}
	return topics
}

func (m *manifest) facts() lineage.Manifest {
	sources := m.entries[sourcesKey]
	facts := lineage.Manifest{ID: m.topic.id, Journal: sources.Journal, Stores: sources.Stores, Sources: sources.Topics, Layouts: map[string]string{}}
	facts.LastRepartitions = sources.Repartitions
	for _, name := range m.claimed() {
		if m.entries[topicKey+name].Kind == repartitionKind {
			facts.Repartitions = append(facts.Repartitions, name)
		}
	}
	for key, e := range m.entries {
		if name, ok := strings.CutPrefix(key, storeKey); ok && !e.Global {
			facts.Layouts[name] = e.Layout
		}
	}
	return facts
}

// sourcesOf returns the user's topics that the group reads, in order.
func sourcesOf(plan *lineage.Plan) []string {
	var names []string
	for _, source := range plan.Sources {
		if !source.Internal {
			names = append(names, source.Topic)
		}
	}
	slices.Sort(names)
	return names
}
