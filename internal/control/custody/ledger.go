package custody

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

const (
	ledgerVersion = 1
	// incarnationsMax is how many processes in a row may fail to register before the ledger forgets the first of them.
	incarnationsMax = 8
)

// Set is a set of partitions: their numbers, sorted, by topic id.
type Set map[ids.TopicID][]int32

// Has reports whether a partition is in the set.
func (s Set) Has(topic ids.TopicID, partition int32) bool {
	_, found := slices.BinarySearch(s[topic], partition)
	return found
}

// Add puts a partition into the set.
func (s Set) Add(topic ids.TopicID, partition int32) {
	if at, found := slices.BinarySearch(s[topic], partition); !found {
		s[topic] = slices.Insert(s[topic], at, partition)
	}
}

// Remove takes a partition out of the set.
func (s Set) Remove(topic ids.TopicID, partition int32) {
	if at, found := slices.BinarySearch(s[topic], partition); found {
		s[topic] = slices.Delete(s[topic], at, at+1)
	}
	if len(s[topic]) == 0 {
		delete(s, topic)
	}
}

// Clone returns a copy that shares nothing with s.
func (s Set) Clone() Set {
	clone := make(Set, len(s))
	for topic, partitions := range s {
		clone[topic] = slices.Clone(partitions)
	}
	return clone
}

// Ledger is what a broker remembers of the metadata that it last acted on.
type Ledger struct {
	Version  int               `json:"version"`
	Position metadata.Position `json:"position"`
	// Incarnations are the processes that may be the last to have registered with this directory.
	Incarnations []ids.UUID `json:"incarnations"`
	// Stopping is the process that is about to ask for a controlled shutdown, or has done so.
	Stopping ids.UUID `json:"stopping,omitzero"`
	// Stamp rises while the logs of this directory take records. It counts from 0 for the first of Incarnations.
	Stamp int64 `json:"stamp,omitzero"`
	// LeaderEpoch is the highest of any partition of the cluster.
	LeaderEpoch    ids.LeaderEpoch `json:"leader_epoch"`
	NextProducerID ids.ProducerID  `json:"next_producer_id"`
	// Unverified are the replicas that must be compared with their leader before they follow it.
	Unverified Set `json:"unverified"`
	Holdings
}

// Holdings is the large part of a ledger, which seldom changes. Ledgers share it, and must not change it.
type Holdings struct {
	// Replicas are those that the metadata gave this broker, and Partitions the sizes of their topics.
	Replicas   Set                   `json:"replicas,omitzero"`
	Partitions map[ids.TopicID]int32 `json:"partitions,omitzero"`

	encoded    []byte // the above as a JSON object; nil if they were read from a file
	generation int64  // of the metadata.Hosted that they were made of
}

func newHoldings(hosted *metadata.Hosted) Holdings {
	h := Holdings{Replicas: Set{}, Partitions: map[ids.TopicID]int32{}, generation: hosted.Generation}
	for t, numbers := range hosted.Topics() {
		h.Replicas[t.ID] = numbers
		h.Partitions[t.ID] = int32(len(t.Partitions))
	}
	h.encoded, _ = json.Marshal(h) // no field can fail
	return h
}

// Next returns the ledger of a registered broker that has carried out hosted. l is the zero Ledger,
// or what Next returned for an ancestor of hosted.
func (l *Ledger) Next(hosted *metadata.Hosted, incarnation ids.UUID, unverified Set) *Ledger {
	holdings := l.Holdings
	if holdings.encoded == nil || holdings.generation != hosted.Generation {
		holdings = newHoldings(hosted)
	}
	return &Ledger{
		Version:        ledgerVersion,
		Position:       hosted.Image.Position(),
		Incarnations:   []ids.UUID{incarnation},
		LeaderEpoch:    hosted.LeaderEpoch,
		NextProducerID: hosted.Image.NextProducerID(),
		Unverified:     unverified,
		Holdings:       holdings,
	}
}

// Announce returns the ledger that must be durable before a process registers. Without it, a crash
// right after the registration would make the directory look like an old copy.
func (l *Ledger) Announce(incarnation ids.UUID) *Ledger {
	next := *l
	next.Incarnations = append(slices.Clone(l.Incarnations), incarnation)
	if len(next.Incarnations) > incarnationsMax {
		next.Incarnations = slices.Delete(next.Incarnations, 1, 2) // the first is known to have registered
	}
	return &next
}

// Outdates reports whether a later process has used the directory of one encoded ledger than that of another.
func Outdates(ledger, other []byte) bool {
	l, err := DecodeLedger(ledger)
	o, otherErr := DecodeLedger(other)
	if err != nil || otherErr != nil {
		return false
	}
	return l.isAfter(o) && len(l.Incarnations) > 0 && !slices.Contains(o.Incarnations, l.Incarnations[0])
}

func (l *Ledger) isAfter(other *Ledger) bool {
	return cmp.Or(cmp.Compare(l.Position.Timeline, other.Position.Timeline), cmp.Compare(l.Position.Records, other.Position.Records)) > 0
}

// Encode returns the content of the file.
func (l *Ledger) Encode() []byte {
	if l.encoded == nil {
		data, _ := json.Marshal(l) // no field can fail
		return append(data, '\n')
	}
	rest := *l
	rest.Holdings = Holdings{}
	data, _ := json.Marshal(&rest)
	data[len(data)-1] = ',' // the two objects become one
	return slices.Concat(data, l.encoded[1:], []byte{'\n'})
}

// DecodeLedger reads what Encode wrote.
func DecodeLedger(data []byte) (*Ledger, error) {
	l := new(Ledger)
	if err := json.Unmarshal(data, l); err != nil {
		return nil, err
	}
	if l.Version != ledgerVersion {
		return nil, fmt.Errorf("its version is %d, and this release supports only version %d", l.Version, ledgerVersion)
	}
	return l, nil
}
