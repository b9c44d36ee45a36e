package lineage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
	"github.com/moldau/moldau/streams/internal/topology"
)

// Verdict is the result of checking a whole application.
type Verdict struct {
	// Findings are yet to be confirmed.
	Findings []Finding
	// Rescues are the local copies to write to a new changelog. Those that are Whole are written
	// even if the application is refused, because other instances have the other partitions.
	Rescues []Rescue
	// Withdrawn has the records that remove what is obsolete from the journal.
	Withdrawn []state.Pair
	// Unstarted are the sources whose start position is to be looked up and saved.
	Unstarted []*Source
}

// Rescue is a local copy of a partition whose changelog is gone.
type Rescue struct {
	StorePartition
	// Saved is for the journal, once it has the new changelog's ID and end.
	Saved SavedStore
	Whole bool // it has the last commit
}

// Check compares the plan with the facts. Other instances may be running, so the facts are not of
// one moment; no rule depends on that.
func (p *Plan) Check(facts *Facts) Verdict {
	c := &checker{Plan: p, facts: facts}
	var v Verdict
	// What is withdrawn must not count below.
	current := *facts
	current.Journal = facts.Journal.Clone()
	v.Withdrawn = c.withdraw(current.Journal)
	c.facts = &current

	c.checkLostPositions()
	for _, source := range p.Sources {
		c.checkSource(source)
		if start := c.startOf(source); start != topology.Beginning {
			v.Unstarted = append(v.Unstarted, &Source{Topic: source.Topic, Partitions: source.Partitions, Start: start})
		}
	}
	for _, store := range p.Stores {
		v.Rescues = append(v.Rescues, c.checkStore(store)...)
	}
	c.checkDroppedRepartitions()
	c.checkDroppedSteps()
	v.Findings = c.findings
	return v
}

// startOf returns the start position that is yet to be saved for a source, or else Beginning.
func (c *checker) startOf(source *Source) topology.Start {
	_, started := c.facts.Journal.Starts[source.Topic]
	if started || c.facts.hasPositions(func(topic string) bool { return topic == source.Topic }) {
		return topology.Beginning
	}
	m := c.facts.Manifest
	_, exists := c.facts.Topics[source.Topic]
	switch {
	case !exists || !source.Internal || slices.Contains(m.LastRepartitions, source.Topic):
	case slices.Contains(m.Repartitions, source.Topic) && m.Journal != (TopicID{}):
		return c.checkLeftover(source)
	case !slices.Contains(m.Repartitions, source.Topic) && c.facts.hasPositions(anyTopic):
		return topology.Retained // A topology of which a deleted manifest knew may have purged it.
	}
	return source.Start
}

// checkLeftover is for a repartition topic that returns without positions, so that nothing tells
// whether its records were processed. It returns where the topic starts.
func (c *checker) checkLeftover(source *Source) topology.Start {
	topic := c.facts.Topics[source.Topic]
	p := problem{
		id: findingID("leftover-repartition", source.Topic, topic.ID),
		cause: fmt.Sprintf("repartition topic %q has records from an earlier topology and no positions, so it is not known whether they were processed",
			source.Topic),
		remedy:    fmt.Sprintf("to process them, run `moldau group reset %s %s --to start --create --yes`", c.App, source.Topic),
		accepting: "skip them, which loses nothing if that topology had no lag when it stopped",
	}
	for number := range topic.Partitions {
		p.probe = &Probe{Partition: cluster.Partition{Topic: source.Topic, Number: number}, ExceptTime: -1}
		c.refuse(p)
	}
	if c.accepts(p.id) {
		return topology.Latest
	}
	return topology.Retained // The earlier topology has purged what it had processed.
}

// journaled reports whether the journal has existed since the last start.
func (c *checker) journaled() bool {
	id := c.facts.Manifest.Journal
	return id != TopicID{} && id == c.facts.Topics[JournalTopic(c.App)].ID
}

// withdraw removes the records of internal topics that were deleted while no topology used them.
func (c *checker) withdraw(from *Journal) (records []state.Pair) {
	left := c.storesThatLeft()
	for p, saved := range c.facts.Journal.Stores {
		if left[p.Store] && saved.Changelog != c.facts.Topics[changelogOf(c.App, p.Store)].ID {
			delete(from.Stores, p)
			records = append(records, SavedStore{}.Record(p))
		}
	}
	for p, saved := range c.facts.Journal.Inputs {
		unused := len(saved.Stores) > 0 && !slices.ContainsFunc(saved.Stores, func(name string) bool { return !left[name] })
		if saved.Internal && saved.TopicID != c.facts.Topics[p.Topic].ID && (unused || c.Source(p.Topic) == nil) {
			delete(from.Inputs, p)
			records = append(records, SavedInput{}.Record(p))
			if !unused && c.fedByLast(p.Topic) {
				c.refuseDeletedRepartition(p.Topic, saved)
			}
		}
	}
	return records
}

// fedByLast reports whether a store of the plan was fed by a repartition topic at its last commit.
func (c *checker) fedByLast(topic string) bool {
	for p, saved := range c.facts.Journal.Stores {
		if c.Store(p.Store) != nil && slices.Contains(saved.Repartitions, topic) {
			return true
		}
	}
	return false
}

// storesThatLeft returns the stores that the inputs of the user had stopped feeding.
func (c *checker) storesThatLeft() map[string]bool {
	left, fed := map[string]bool{}, map[string]bool{}
	for _, saved := range c.facts.Journal.Inputs {
		if saved.Internal {
			continue
		}
		for name := range saved.Left {
			left[name] = true
		}
		for _, name := range saved.Stores {
			fed[name] = true
		}
	}
	maps.DeleteFunc(left, func(name string, _ bool) bool { return fed[name] })
	return left
}

func changelogOf(app, store string) string { return (&topology.Store{Name: store}).Changelog().In(app) }

// checkLostPositions is for an application that has run, and has neither offsets nor its journal.
func (c *checker) checkLostPositions() {
	m := c.facts.Manifest
	if c.journaled() || c.facts.hasPositions(anyTopic) {
		return
	}
	id := findingID("lost-positions", c.App, m.ID, m.Journal)
	switch {
	case m.Journal != TopicID{} || slices.ContainsFunc(c.Stores, c.facts.written):
		c.refuse(problem{
			id: id,
			cause: fmt.Sprintf("the offsets of group %q have expired or were deleted, and topic %q has no copy of them, "+
				"so all input would be processed a second time", c.App, JournalTopic(c.App)),
			remedy: fmt.Sprintf("set the offsets of all input and repartition topics to where the application stopped, "+
				"for example with `moldau group reset %s TOPIC... --to TIME --create --yes`", c.App),
			accepting: "process it again, on top of the state",
		})
	case len(m.Sources) > 0:
		c.warn(id, "the application has run before, but its group has no offsets; if they have expired, the input is processed a second time")
	}
}

func (c *checker) checkSource(source *Source) {
	if m := c.facts.Manifest; !source.Internal && !slices.Contains(m.Sources, source.Topic) {
		c.note(findingID("added-source", source.Topic), "topic %q is a new input", source.Topic)
	}
	for number := range source.Partitions {
		at := c.locate(source, number)
		for _, name := range c.checkFed(at) {
			c.note(findingID("filled-table", name), "table %q is filled from the records of topic %q that were read before", name, source.Topic)
		}
		if at.isSaved() || at.origin != fromRelease2 || at.Offset == 0 {
			continue
		}
		for _, name := range source.Stores {
			if store := c.Store(name); c.isNew(store) && store.Refill == nil {
				c.checkLate(store, source.Topic)
			}
		}
	}
}

func (c *checker) isNew(store *Store) bool {
	_, known := c.facts.Manifest.Layouts[store.Name]
	return !known && !c.facts.written(store)
}

func (c *checker) checkStore(store *Store) (rescues []Rescue) {
	if c.isNew(store) {
		c.note(findingID("added-store", store.Name), "store %q is new", store.Name)
	}
	m := c.facts.Manifest
	if m.Journal != (TopicID{}) && !slices.Contains(m.Stores, store.Name) && !c.facts.isSaved(store) && c.facts.written(store) {
		c.refuseGap(store) // It left before the journal began.
	}
	for number := range store.Tasks {
		p := StorePartition{Store: store.Name, Number: number}
		saved, isSaved := c.facts.Journal.Stores[p]
		if !isSaved {
			rescues = append(rescues, c.checkUnsaved(store, p)...)
			continue
		}
		if saved.End > 0 || store.Derived {
			// A derived store without entries also stands for the rows that it has seen.
			c.checkMeaning(store, saved.Meaning)
		}
		if saved.End == 0 {
			continue
		}
		c.checkShape(store, saved)
		local := c.facts.Copies[p]
		usable := local.Changelog == saved.Changelog && saved.Changelog != c.facts.Topics[store.Changelog].ID && saved.Partitions == store.Partitions
		owned := saved.Instance == c.facts.Instance
		if usable && owned && local.Offset >= saved.End {
			c.warn(findingID("rescued-changelog", store.Name, saved.Changelog),
				"changelog %q was deleted; writing it again from the state directory", store.Changelog)
			rescues = append(rescues, Rescue{StorePartition: p, Saved: saved, Whole: true})
			continue
		}
		if !c.checkChangelog(store, number, saved) && usable && (owned || c.facts.end(store, number) == 0) {
			rescues = append(rescues, Rescue{StorePartition: p, Saved: saved})
		}
	}
	return rescues
}

// checkUnsaved checks a partition of which only the manifest knows.
func (c *checker) checkUnsaved(store *Store, p StorePartition) []Rescue {
	m := c.facts.Manifest
	layout, known := m.Layouts[store.Name]
	if !known {
		return nil
	}
	saved := SavedStore{Shape: store.Shape, Keys: Unchecked, Instance: c.facts.Instance}
	saved.Layout = layout
	saved.Repartitions = m.Repartitions
	if c.facts.end(store, p.Number) > 0 {
		c.checkLayout(store, layout)
		if hasOther(store.Repartitions, m.Repartitions) {
			c.checkPlacement(store, saved)
		}
		return nil
	}
	changelog, exists := c.facts.Topics[store.Changelog]
	local := c.facts.Copies[p]
	stranded := local.Offset > 0 && local.Changelog != changelog.ID
	if c.journaled() || exists && !stranded || !c.facts.hasPositions(anyTopic) || c.storesThatLeft()[store.Name] {
		return nil
	}
	c.refuse(lostChangelog(store, m.ID, ""))
	if !stranded {
		return nil
	}
	saved.Repartitions = store.Repartitions
	return []Rescue{{StorePartition: p, Saved: saved}}
}

// checkDroppedRepartitions looks for records in the repartition topics that the plan does not read.
func (c *checker) checkDroppedRepartitions() {
	for _, name := range slices.Sorted(maps.Keys(c.facts.Topics)) {
		if !slices.Contains(c.facts.Manifest.Repartitions, name) || c.Source(name) != nil {
			continue
		}
		topic := c.facts.Topics[name]
		id := findingID("unread-repartition", name, topic.ID)
		cause := fmt.Sprintf("the topology no longer reads repartition topic %q, which has records after the last known position", name)
		needed := c.stillNeeded(name)
		for number := range topic.Partitions {
			p := cluster.Partition{Topic: name, Number: number}
			probe := &Probe{Partition: p, From: c.readUpTo(p), ExceptTime: -1}
			if !needed {
				message := cause + "; delete it when the earlier topology is not needed any more"
				c.findings = append(c.findings, Finding{ID: id, Severity: Warning, Message: message, If: probe})
				continue
			}
			c.refuse(problem{
				id:        id,
				cause:     cause,
				remedy:    "run the earlier topology, with the producers of its input paused, until it has no lag",
				accepting: "go on without these records",
				probe:     probe,
			})
		}
	}
}

func (c *checker) readUpTo(p cluster.Partition) int64 {
	if committed, ok := c.facts.position(p); ok {
		return committed.Offset
	}
	if saved := c.facts.Journal.Inputs[p]; saved.TopicID == c.facts.Topics[p.Topic].ID {
		return saved.Offset
	}
	return 0
}

// stillNeeded reports whether the records of a repartition topic may be for a step that remains.
func (c *checker) stillNeeded(topic string) bool {
	if slices.Contains(c.facts.Manifest.LastRepartitions, topic) {
		return true // This deployment drops it, and may only have renamed its steps.
	}
	for number := range c.facts.Topics[topic].Partitions {
		if saved, ok := c.facts.Journal.Inputs[cluster.Partition{Topic: topic, Number: number}]; ok {
			return len(saved.Stores) == 0 || slices.ContainsFunc(saved.Stores, func(name string) bool { return c.Store(name) != nil })
		}
	}
	if !c.facts.hasPositions(func(name string) bool { return name == topic }) {
		return false // Its offsets have expired, so it was dropped long ago.
	}
	// A topic that a step has added is named after the step's store.
	step := strings.TrimSuffix(strings.TrimPrefix(topic, c.App+"-"), "-repartition")
	_, hadStore := c.facts.Manifest.Layouts[step]
	return !hadStore || c.Store(step) != nil
}

func (c *checker) checkDroppedSteps() {
	m := c.facts.Manifest
	for _, name := range slices.Sorted(maps.Keys(m.Layouts)) {
		changelog := changelogOf(c.App, name)
		if _, exists := c.facts.Topics[changelog]; exists && c.Store(name) == nil {
			if slices.Contains(m.Stores, name) {
				c.checkWaiting(name)
			}
			c.warn(findingID("dropped-store", name), "store %q is gone from the topology; if it was renamed, the new one starts anew; "+
				"restore its name, or delete its changelog %q", name, changelog)
		}
	}
	for _, topic := range m.Sources {
		if c.Source(topic) != nil {
			continue
		}
		severity := Note
		if !c.journaled() && slices.ContainsFunc(c.Stores, c.facts.written) {
			severity = Warning
		}
		message := fmt.Sprintf("topic %q is no longer read; what was computed from it stays", topic)
		c.findings = append(c.findings, Finding{ID: findingID("dropped-input", topic), Severity: severity, Message: message})
	}
}

// Owns reports whether the journal has a record of the internal topic with the given ID.
func (j *Journal) Owns(id TopicID) bool {
	for _, saved := range j.Inputs {
		if saved.Internal && saved.TopicID == id {
			return true
		}
	}
	for _, saved := range j.Stores {
		if saved.Changelog == id {
			return true
		}
	}
	return false
}

// InternalTopics returns the names of the internal topics of which the journal knows.
func (j *Journal) InternalTopics(app string) (names []string) {
	for p, saved := range j.Inputs {
		if saved.Internal {
			names = append(names, p.Topic)
		}
	}
	for p := range j.Stores {
		names = append(names, changelogOf(app, p.Store))
	}
	return sortedSet(names)
}
