package lineage

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/moldau/moldau/streams/internal/cluster"
	"github.com/moldau/moldau/streams/internal/state"
)

// JournalTopic returns the name of an application's journal. It is named as a changelog is, so that
// the reset of every release deletes it.
func JournalTopic(app string) string { return app + "-streams-journal-changelog" }

const (
	journalVersion = 1

	inputKind = "input"
	storeKind = "store"
	startKind = "start"
)

// Journal is the latest record of each key of the journal topic, which docs/develop/format/streams-state.md
// describes. The slices and maps in its records never change.
type Journal struct {
	Inputs map[cluster.Partition]SavedInput
	Stores map[StorePartition]SavedStore
	Starts map[string]SavedStart // by topic
}

// StorePartition names one task's part of a store.
type StorePartition struct {
	Store  string
	Number int32
}

// SavedInput is a task's position in a partition. One with a zero TopicID has been withdrawn.
type SavedInput struct {
	Version  int           `json:"version"`
	TopicID  TopicID       `json:"topic_id,omitzero"`
	Internal bool          `json:"internal,omitempty"`
	Offset   int64         `json:"offset"`
	Epoch    cluster.Epoch `json:"leader_epoch,omitzero"`
	Metadata string        `json:"metadata,omitempty"`
	Time     int64         `json:"time"` // of the commit, in Unix milliseconds
	// Atomic says that it was committed in one transaction with the state and the output.
	Atomic bool `json:"atomic,omitempty"`
	// Stores are those that the partition feeds, also through repartition topics.
	Stores []string `json:"stores,omitempty"`
	// Left has the stores that it fed earlier.
	Left map[string]Departure `json:"left,omitempty"`
}

// Departure is where a partition stopped feeding a store.
type Departure struct {
	// Offset is the first that the store lacks, or -1 if the topic has been replaced since.
	Offset int64 `json:"offset"`
	// Changelog is the one that the store had. With another, it is a new store.
	Changelog TopicID `json:"changelog_id,omitzero"`
}

// SavedStore describes a partition of a store. One with a zero Changelog has been withdrawn.
type SavedStore struct {
	Version   int     `json:"version"`
	Changelog TopicID `json:"changelog_id,omitzero"`
	// End is beyond the end of the commit before, and at most the end of this one. So a changelog
	// or the owner's copy has this commit if it reaches End. It is 0 for a store without writes.
	End int64 `json:"end"`
	// Time is the timestamp of the commit's changelog records.
	Time     int64  `json:"time"`
	Instance string `json:"instance,omitempty"` // the owner
	Shape
	Keys Placement `json:"keys,omitempty"`
}

// Shape is what decides where the keys of a store are, and what its bytes mean.
type Shape struct {
	Layout      string `json:"layout,omitempty"`
	Partitions  int32  `json:"partitions,omitempty"` // over which its keys are spread
	Partitioner string `json:"partitioner,omitempty"`
	// Sources and Repartitions are the topics that its own task reads for it, in order.
	Sources      []string `json:"sources,omitempty"`
	Repartitions []string `json:"repartitions,omitempty"`
	Meaning      Meaning  `json:"meaning,omitzero"`
}

// Placement says whether the keys of a store are where its partitioner puts them.
type Placement string

// The placements.
const (
	Placed    Placement = ""
	Unchecked Placement = "unchecked"
	Misplaced Placement = "misplaced"
)

// SavedStart is where the partitions of a topic start if they have no position.
type SavedStart struct {
	Version int     `json:"version"`
	TopicID TopicID `json:"topic_id"`
	Offsets []int64 `json:"offsets"`
}

// TopicID is the ID that the brokers give a topic.
type TopicID [16]byte

// MarshalText implements encoding.TextMarshaler.
func (id TopicID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *TopicID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return fmt.Errorf("%.40q is not a topic ID", text)
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// NewJournal returns an empty journal.
func NewJournal() *Journal {
	return &Journal{
		Inputs: map[cluster.Partition]SavedInput{},
		Stores: map[StorePartition]SavedStore{},
		Starts: map[string]SavedStart{},
	}
}

// Clone returns a journal that later calls of j.Apply do not change.
func (j *Journal) Clone() *Journal {
	return &Journal{Inputs: maps.Clone(j.Inputs), Stores: maps.Clone(j.Stores), Starts: maps.Clone(j.Starts)}
}

// Apply adds a record of the topic. It ignores a key of an unknown kind.
func (j *Journal) Apply(record state.Pair) error {
	var header struct{ Version int }
	if err := json.Unmarshal(record.Value, &header); err != nil {
		return fmt.Errorf("its record %.100q is not valid: %w", record.Key, err)
	}
	if header.Version != journalVersion {
		return fmt.Errorf("its record %.100q has format %d, and this version of the library reads format %d",
			record.Key, header.Version, journalVersion)
	}
	kind, rest, _ := strings.Cut(string(record.Key), ":")
	name, text, _ := strings.Cut(rest, ":")
	number, err := strconv.ParseUint(text, 10, 31)
	switch {
	case kind == startKind:
		return decodeInto(j.Starts, name, record, func(s SavedStart) TopicID { return s.TopicID })
	case kind != inputKind && kind != storeKind:
		return nil
	case err != nil:
		return fmt.Errorf("its record %.100q names no partition", record.Key)
	case kind == inputKind:
		p := cluster.Partition{Topic: name, Number: int32(number)}
		return decodeInto(j.Inputs, p, record, func(s SavedInput) TopicID { return s.TopicID })
	default:
		p := StorePartition{Store: name, Number: int32(number)}
		return decodeInto(j.Stores, p, record, func(s SavedStore) TopicID { return s.Changelog })
	}
}

func decodeInto[K comparable, V any](saved map[K]V, key K, record state.Pair, idOf func(V) TopicID) error {
	var value V
	if err := json.Unmarshal(record.Value, &value); err != nil {
		return fmt.Errorf("its record %.100q is not valid: %w", record.Key, err)
	}
	if idOf(value) == (TopicID{}) {
		delete(saved, key)
	} else {
		saved[key] = value
	}
	return nil
}

// Record returns the journal's record for a partition.
func (s SavedInput) Record(p cluster.Partition) state.Pair {
	s.Version = journalVersion
	return encode(fmt.Appendf(nil, "%s:%s:%d", inputKind, p.Topic, p.Number), s)
}

// Record returns the journal's record for a partition.
func (s SavedStore) Record(p StorePartition) state.Pair {
	s.Version = journalVersion
	return encode(fmt.Appendf(nil, "%s:%s:%d", storeKind, p.Store, p.Number), s)
}

// Record returns the journal's record for a topic.
func (s SavedStart) Record(topic string) state.Pair {
	s.Version = journalVersion
	return encode([]byte(startKind+":"+topic), s)
}

func encode(key []byte, saved any) state.Pair {
	value, _ := json.Marshal(saved) // These types always encode.
	return state.Pair{Key: key, Value: value}
}
