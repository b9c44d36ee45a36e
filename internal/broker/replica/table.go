package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/custody"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/twmb/franz-go/pkg/kerr"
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
	// broker's replica is also ineligible if its directory is offline.
	ActiveBrokerEpoch func(PartitionKey, ids.NodeID) int64
	Assigner          DirAssigner // nil if directories are not reported to the controller
	Logger            *slog.Logger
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
// Only one of Apply, Retry, Dispose and Swap may run at a time. mu is not held while logs are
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

// Apply applies one metadata change. A failure of one partition is logged, and does not affect the
// others: the change is already committed, whatever the state of this broker's disks.
func (t *Table) Apply(delta *metadata.Delta, img *metadata.Image) {
	changes := delta.LocalChanges(t.cfg.Node)
	for i := range changes.Deleted {
		t.remove(&changes.Deleted[i], img)
	}
	for _, locals := range [][]metadata.LocalPartition{changes.Leaders, changes.Followers} {
		t.addTopics(locals, img)
		led := false
		for i := range locals {
			led = t.applyState(&locals[i], img) || led
		}
		if led {
			t.leadership.begin()
		}
	}
	for _, r := range delta.ChangedConfigs() {
		switch {
		case r.Type == metadata.ResourceTopic:
			t.reconfigure(r.Name, img)
		case r.Type == metadata.ResourceBroker:
			for known := range img.Topics() {
				t.reconfigure(known.Name, img)
			}
		}
	}
}

// addTopics adds entries for new topics, and grows those that have gained partitions.
func (t *Table) addTopics(changed []metadata.LocalPartition, img *metadata.Image) {
	t.mu.Lock()
	defer t.mu.Unlock()
	last := ""
	for i := range changed {
		name := changed[i].TP.Topic
		if name == last {
			continue
		}
		last = name
		now, ok := img.Topic(name)
		if !ok {
			continue
		}
		known := t.mu.byName[name]
		if known == nil || known.id != now.ID {
			known = &topic{id: now.ID}
			t.mu.byName[name] = known
			t.mu.byID[now.ID] = known
		}
		if more := len(now.Partitions) - len(known.partitions); more > 0 {
			known.partitions = append(known.partitions, make([]*partition.Partition, more)...)
		}
	}
}

// applyState opens the partition if necessary, sets its state, and starts or stops fetching it. It
// reports whether this broker has become its leader.
func (t *Table) applyState(local *metadata.LocalPartition, img *metadata.Image) (led bool) {
	if err := t.verify(local); err != nil {
		t.recordFailure(local, err)
		return false
	}
	p, err := t.ByID(local.TopicID, local.TP.Partition)
	if err == nil && t.replaceable(local) && errors.Is(p.Log().Err(), log.ErrCorrupt) {
		err = t.closeReplica(p, local)
	}
	if err != nil {
		p, err = t.open(local, img)
		if err != nil {
			t.recordFailure(local, err)
			return false
		}
	}
	t.reportDirectory(p, local, img)
	_, epoch := p.Leader()
	p.SetState(partition.State{
		Leader:         local.Leader,
		LeaderEpoch:    local.LeaderEpoch,
		PartitionEpoch: local.PartitionEpoch,
		Replicas:       local.Replicas,
		ISR:            local.ISR,
		Move:           local.Move,
		ELR:            local.ELR,
	})
	switch {
	case t.cfg.Followers == nil:
	case local.Leader == t.cfg.Node || local.Leader == ids.NoNode:
		t.cfg.Followers.Unfollow(p)
	default:
		t.cfg.Followers.Follow(p, local.Leader, local.LeaderEpoch)
	}
	return local.Leader == t.cfg.Node && local.LeaderEpoch > epoch
}

// open opens the partition's existing log, or creates one. A log of a deleted topic with the same
// name is removed first.
func (t *Table) open(local *metadata.LocalPartition, img *metadata.Image) (*partition.Partition, error) {
	config, policy := t.cfg.Settings(img, local.TP.Topic)
	l := t.cfg.Logs.Log(local.TP)
	ours := l != nil && t.cfg.Logs.Holds(local.TP, local.TopicID)
	if ours {
		l.SetConfig(config) // retention applies even if the log is only kept as the last copy
	}
	if err := t.checkMovedDirectory(local, img); err != nil {
		return nil, err
	}
	switch {
	case local.Directory(t.cfg.Node) == metadata.LostDirectory:
		deleted, err := t.deleteLost(local, img)
		if err != nil {
			return nil, err
		}
		if deleted {
			l = nil
		}
	case ours && l.TopicID().IsZero() && !local.OnlyCopy(t.cfg.Node):
		return nil, fmt.Errorf("%w: partition.metadata is missing in %s, which may belong to a deleted topic",
			log.ErrCorrupt, l.Dir())
	}
	if l == nil && t.mayBeOffline(local, img) {
		return nil, fmt.Errorf("its log is in a data directory that is offline: %w", kerr.KafkaStorageError)
	}
	if err := t.displace(local, img); err != nil {
		return nil, err
	}
	if l == nil || l.TopicID() != local.TopicID { // the log is missing, or has no topic id yet
		var err error
		l, err = t.cfg.Logs.Create(local.TP, local.TopicID, config)
		if err != nil {
			return nil, err
		}
	}
	if !ours {
		t.logDataLoss(local, img)
	}
	if gap, found := l.UnexplainedGap(); found {
		t.cfg.Logger.Warn("a segment may be missing; run moldau cluster health",
			"dir", l.Dir(), "from", gap.From, "to", gap.To-1)
	}
	p := partition.New(local.TopicID, t.cfg.Node, l, policy)
	peers := t.cfg.Peers
	if t.cfg.ActiveBrokerEpoch != nil {
		key := keyOf(p)
		peers.ActiveBrokerEpoch = func(n ids.NodeID) int64 { return t.cfg.ActiveBrokerEpoch(key, n) }
	}
	p.SetPeers(peers)
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.mu.byID[local.TopicID]
	p.ShareTraffic(&known.traffic)
	known.partitions[local.TP.Partition] = p
	known.localCount++
	delete(known.failed, local.TP.Partition)
	return p, nil
}

// remove closes a partition that is no longer assigned to this broker, and deletes its log.
func (t *Table) remove(gone *metadata.LocalPartition, img *metadata.Image) {
	if p := t.take(gone); p != nil {
		if t.cfg.Followers != nil {
			t.cfg.Followers.Unfollow(p)
		}
		cause := kerr.UnknownTopicOrPartition
		if _, moved := img.TopicByID(gone.TopicID); moved {
			cause = kerr.NotLeaderForPartition
		}
		p.Close(cause)
	}
	if _, away := t.cfg.Logs.MovedTo(gone.TP, gone.TopicID); !away && !t.cfg.Logs.Holds(gone.TP, gone.TopicID) {
		return // the log was never created, or belongs to another topic
	}
	if err := t.drop(gone, img); err != nil {
		t.cfg.Logger.Error("failed to remove the log of a deleted partition",
			"partition", gone.TP.String(), "err", err)
	}
}

// take removes a partition from the table, and its topic too if it was the last one. It returns nil
// if the partition was not open.
func (t *Table) take(gone *metadata.LocalPartition) *partition.Partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.mu.byID[gone.TopicID]
	if known == nil || int(gone.TP.Partition) >= len(known.partitions) {
		return nil
	}
	p := known.partitions[gone.TP.Partition]
	if p != nil {
		known.partitions[gone.TP.Partition] = nil
		known.localCount--
	}
	delete(known.failed, gone.TP.Partition)
	if known.localCount == 0 && len(known.failed) == 0 {
		delete(t.mu.byID, gone.TopicID)
		if t.mu.byName[gone.TP.Topic] == known {
			delete(t.mu.byName, gone.TP.Topic)
		}
	}
	return p
}

// reconfigure applies a topic's current configs to its partitions.
func (t *Table) reconfigure(name string, img *metadata.Image) {
	t.mu.RLock()
	var locals []*partition.Partition
	if known := t.mu.byName[name]; known != nil {
		locals = known.appendLocalLocked(nil)
	}
	t.mu.RUnlock()
	if len(locals) == 0 {
		return
	}
	config, policy := t.cfg.Settings(img, name)
	for _, p := range locals {
		p.Configure(config, policy)
	}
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
