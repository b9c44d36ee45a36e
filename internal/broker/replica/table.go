package replica

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// Logs stores the logs of this broker. It is implemented by *log.Store.
type Logs interface {
	Log(ids.TopicPartition) *log.Log
	Holds(ids.TopicPartition, ids.TopicID) bool // has a log with that topic id, even a damaged one
	Create(ids.TopicPartition, ids.TopicID, log.Config) (*log.Log, error)
	Delete(ids.TopicPartition) error
	Replica(ids.TopicPartition) (log.Replica, bool)
	SetAside(tp ids.TopicPartition, partitions int32, reason string) error
	RetryDeletions()                  // retries deletions that failed on a full disk
	Replace(ids.TopicPartition) error // like Delete, but fails if the log may be in an offline directory
	Directory(*log.Log) ids.DirectoryID
	// MovedTo returns the directory that a log has moved to, if that directory is missing.
	MovedTo(ids.TopicPartition, ids.TopicID) (to ids.DirectoryID, away bool)
	AnyOffline() bool

	// These are for the logs of deleted topics that may be brought back.
	Retain(tp ids.TopicPartition, deleted time.Time) error
	IsRetained(log.Retained) bool
	Revive(key log.Retained, partitions int32) error
	EraseRetained(log.Retained)
}

// Settings returns the log config and the policy of a topic's partitions, according to img.
type Settings func(img *metadata.Image, topic string) (log.Config, partition.Policy)

// Followers replicates the partitions that this broker follows. It is implemented by *Fetchers.
type Followers interface {
	Follow(p *partition.Partition, leader ids.NodeID, epoch ids.LeaderEpoch)
	Unfollow(p *partition.Partition)
	// LeaderResponds reports whether the partition's leader has responded as the leader of its
	// current epoch. If not, it sends a request without waiting, and a later call reports the
	// result.
	LeaderResponds(*metadata.LocalPartition) bool
	// HasBatch reports whether the leader has a batch with this header at an offset. Like
	// LeaderResponds, it sends a request, and a later call reports the result.
	HasBatch(local *metadata.LocalPartition, offset ids.Offset, header []byte) (has, responded bool)
}

// Config configures a Table.
type Config struct {
	Node      ids.NodeID
	Logs      Logs
	Settings  Settings
	Peers     partition.Peers // for every partition; zero in a single-node cluster
	Followers Followers       // nil in a single-node cluster
	// ActiveBrokerEpoch, if set, replaces the function in Peers. It takes the partition because a
	// broker's replica is also ineligible if its directory is offline or full.
	ActiveBrokerEpoch func(PartitionKey, ids.NodeID) int64
	Assigner          DirAssigner // nil if directories are not reported to the controller
	Logger            *slog.Logger

	Gate     *partition.Gate // for every partition; may be nil
	Restorer *Restorer       // may be nil if no partition has a remote log
	// OnChange, if set, is called after the state, config, remote log or log of a partition has
	// changed, and after it is closed, if it is tiered or has a remote log. It is called on any
	// goroutine, and must not block.
	OnChange func(*partition.Partition)
}

// DirAssigner reports the directory of a replica to the controller. It is implemented by *Assigner.
// The directory is metadata.LostDirectory for a damaged replica, and metadata.GoneDirectory once
// its log no longer exists.
type DirAssigner interface {
	Assign(PartitionKey, ids.DirectoryID)
	// Ready reports whether assignments can be sent now.
	Ready() bool
}

// A Table holds this broker's replicas. Request handlers look partitions up in it, concurrently.
// The broker's metadata loop keeps it in line with the cluster metadata, through Apply: it opens
// the replicas assigned to this broker, makes them leaders or followers, and deletes those that are
// no longer assigned.
//
// Each assigned replica is either open or has a recorded failure, which lookups return as
// KAFKA_STORAGE_ERROR until Retry succeeds. A failure never affects other partitions.
//
// The metadata must include this process's own registration before it is applied. An earlier
// process may have been the leader with records that this one has lost.
//
// Only one of Apply, Retry, Dispose, Revive and Swap may run at a time. mu is not held while logs are
// opened or deleted, so a slow disk does not block lookups. Java: ReplicaManager.
type Table struct {
	cfg        Config
	leadership leadership

	mu struct {
		sync.RWMutex
		byName  map[string]*topic
		byID    map[ids.TopicID]*topic
		damaged []damagedLog // damaged logs that are still online

		assessment *custody.Assessment
		unverified custody.Set // see verify
	}
}

// topic is the table's entry for one topic. It is guarded by Table.mu.
type topic struct {
	id         ids.TopicID
	partitions []*partition.Partition // by partition number; nil if no replica is open here
	localCount int                    // the number of non-nil partitions
	failed     map[int32]error        // the errors of assigned replicas that are not open; may be nil
	traffic    partition.Traffic      // atomic
}

// NewTable returns an empty table.
func NewTable(cfg Config) *Table {
	t := &Table{cfg: cfg}
	t.mu.byName = map[string]*topic{}
	t.mu.byID = map[ids.TopicID]*topic{}
	t.SetAssessment(new(custody.Assessment))
	return t
}

// ByName looks up a partition by topic name. It returns UNKNOWN_TOPIC_OR_PARTITION if the table
// does not know it, and NOT_LEADER_OR_FOLLOWER if it knows the topic but has no replica of the
// partition.
func (t *Table) ByName(name []byte, number int32) (*partition.Partition, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	known := t.mu.byName[string(name)]
	if known == nil {
		// Omit the name: the client chooses its length, and may repeat it for thousands of
		// partitions.
		return nil, fmt.Errorf("partition %d of a topic that is not on this broker: %w",
			number, kerr.UnknownTopicOrPartition)
	}
	return known.partitionLocked(number)
}

// ByID is like ByName, but returns UNKNOWN_TOPIC_ID for an unknown topic.
func (t *Table) ByID(id ids.TopicID, number int32) (*partition.Partition, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	known := t.mu.byID[id]
	if known == nil {
		return nil, fmt.Errorf("partition %d of topic id %s: %w", number, id, kerr.UnknownTopicID)
	}
	return known.partitionLocked(number)
}

// EachTraffic calls visit with the counters of each topic. visit must not use the table.
func (t *Table) EachTraffic(visit func(name string, id ids.TopicID, traffic *partition.Traffic)) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for name, known := range t.mu.byName {
		visit(name, known.id, &known.traffic)
	}
}

func (k *topic) partitionLocked(number int32) (*partition.Partition, error) {
	if number < 0 || int(number) >= len(k.partitions) {
		return nil, fmt.Errorf("partition %d of %d: %w", number, len(k.partitions), kerr.UnknownTopicOrPartition)
	}
	if err := k.failed[number]; err != nil {
		return nil, fmt.Errorf("partition %d cannot be opened: %w", number, err)
	}
	if k.partitions[number] == nil {
		return nil, fmt.Errorf("partition %d has no replica on this broker: %w",
			number, kerr.NotLeaderForPartition)
	}
	return k.partitions[number], nil
}

func (k *topic) appendLocalLocked(dst []*partition.Partition) []*partition.Partition {
	for _, p := range k.partitions {
		if p != nil {
			dst = append(dst, p)
		}
	}
	return dst
}

// CloseAll closes every partition, which fails all waiting requests. It does not close the logs.
func (t *Table) CloseAll(err error) {
	for _, p := range t.all() {
		p.Close(err)
	}
}

func (t *Table) all() []*partition.Partition {
	t.mu.RLock()
	defer t.mu.RUnlock()
	var locals []*partition.Partition
	for _, known := range t.mu.byName {
		locals = known.appendLocalLocked(locals)
	}
	return locals
}
