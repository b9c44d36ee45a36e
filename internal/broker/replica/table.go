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

// Logs keeps the logs of this broker; *log.Store does.
type Logs interface {
	Log(ids.TopicPartition) *log.Log
	Holds(ids.TopicPartition, ids.TopicID) bool // a log of that topic, be it damaged
	Create(ids.TopicPartition, ids.TopicID, log.Config) (*log.Log, error)
	Delete(ids.TopicPartition) error
	Replica(ids.TopicPartition) (log.Replica, bool)
	SetAside(tp ids.TopicPartition, partitions int32, reason string) error
	RetryDeletions()                    // that found no room
	Replace(ids.TopicPartition) error   // Delete, but not where the log may come back with its directory
	Directory(*log.Log) ids.DirectoryID // that a log is in
	// MovedTo returns the directory that a log has moved to, where that has not come back.
	MovedTo(ids.TopicPartition, ids.TopicID) (to ids.DirectoryID, away bool)
	AnyOffline() bool
}

// Settings says what the configs of a topic mean for its partitions, as of an image.
type Settings func(img *metadata.Image, topic string) (log.Config, partition.Policy)

// Followers have the partitions that this broker follows be fetched; *Fetchers do.
type Followers interface {
	Follow(p *partition.Partition, leader ids.NodeID, epoch ids.LeaderEpoch)
	Unfollow(p *partition.Partition)
	// LeaderResponds tells whether the leader of a partition has answered as such in its present epoch. Where it has not it is asked, and a later call tells.
	LeaderResponds(*metadata.LocalPartition) bool
	// HasBatch reports whether the leader has a batch with this header at an offset. Like Answers it asks, and a later call tells.
	HasBatch(local *metadata.LocalPartition, offset ids.Offset, header []byte) (has, responded bool)
}

// Config is what a Table needs.
type Config struct {
	Node      ids.NodeID
	Logs      Logs
	Settings  Settings
	Peers     partition.Peers // of every partition; zero where there is no other broker
	Followers Followers       // nil where there is no other broker
	// ActiveBrokerEpoch is partition.Standing for each partition, in place of that of Peers where it is set: directories differ.
	ActiveBrokerEpoch func(PartitionKey, ids.NodeID) int64
	Assigner          DirAssigner // nil where the controller is not told where replicas are
	Logger            *slog.Logger
}

// DirAssigner tells the controller in which directory this broker has a replica, metadata.LostDirectory for one that is damaged, metadata.GoneDirectory once nothing is
// left of that; *Assigner does.
type DirAssigner interface {
	Assign(PartitionKey, ids.DirectoryID)
	// Ready tells whether the controller can be told now.
	Ready() bool
}

// Table is the partitions of this broker.
type Table struct {
	cfg        Config
	leadership leadership

	mu struct {
		sync.RWMutex
		byName  map[string]*topic
		byID    map[ids.TopicID]*topic
		damaged []damagedLog // that are online

		assessment *custody.Assessment
		unverified custody.Set // see verify
	}
}

// topic is what the table has of one topic. All of it is guarded by Table.mu.
type topic struct {
	id         ids.TopicID
	partitions []*partition.Partition // of all partitions by number; nil where this broker has no replica
	localCount int                    // how many are not nil
	failed     map[int32]error        // why those are nil that this broker should have; nil for none
	traffic    partition.Traffic      // atomic
}

// NewTable returns a table of nothing.
func NewTable(cfg Config) *Table {
	t := &Table{cfg: cfg}
	t.mu.byName = map[string]*topic{}
	t.mu.byID = map[ids.TopicID]*topic{}
	t.SetAssessment(new(custody.Assessment))
	return t
}

// ByName finds a partition. Its errors are 3 where there is no such partition and 6 where
// it is not here.
func (t *Table) ByName(name []byte, number int32) (*partition.Partition, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	known := t.mu.byName[string(name)]
	if known == nil {
		// Without the name, which is as long as a client likes, and may be asked for with thousands of partitions.
		return nil, fmt.Errorf("partition %d of a topic that is not on this broker: %w", number, kerr.UnknownTopicOrPartition)
	}
	return known.partitionLocked(number)
}

// ByID finds a partition by the id of its topic: error 100 where no topic has it.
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
		return nil, fmt.Errorf("partition %d has no replica on this broker: %w", number, kerr.NotLeaderForPartition)
	}
	return k.partitions[number], nil
}

// Apply follows one change of the metadata. What fails for one partition is logged and
// leaves the others alone: the metadata is decided, whatever this broker's disks say.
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

// addTopics makes room for topics that are new here, or have more partitions now.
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
			t.mu.byName[name], t.mu.byID[now.ID] = known, known
		}
		if more := len(now.Partitions) - len(known.partitions); more > 0 {
			known.partitions = append(known.partitions, make([]*partition.Partition, more)...)
		}
	}
}

// applyState makes the partition where it is new, gives it its state, and has it follow whoever leads. It tells whether this
// broker leads it from now on.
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
		if p, err = t.open(local, img); err != nil {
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

// open takes over the log that is on disk, or makes one. A log of an earlier life of the
// topic makes way first.
func (t *Table) open(local *metadata.LocalPartition, img *metadata.Image) (*partition.Partition, error) {
	config, policy := t.cfg.Settings(img, local.TP.Topic)
	l := t.cfg.Logs.Log(local.TP)
	ours := l != nil && t.cfg.Logs.Holds(local.TP, local.TopicID)
	if ours {
		l.SetConfig(config) // by which its retention goes, be it used or kept as the last copy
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
		return nil, fmt.Errorf("%w: partition.metadata is missing in %s, which may belong to a deleted topic", log.ErrCorrupt, l.Dir())
	}
	if l == nil && t.mayBeOffline(local, img) {
		return nil, fmt.Errorf("its log is in a data directory that is offline: %w", kerr.KafkaStorageError)
	}
	if err := t.displace(local, img); err != nil {
		return nil, err
	}
	if l == nil || l.TopicID() != local.TopicID { // not there, or to get its id
		var err error
		if l, err = t.cfg.Logs.Create(local.TP, local.TopicID, config); err != nil {
			return nil, err
		}
	}
	if !ours {
		t.logDataLoss(local, img)
	}
	if gap, found := l.UnexplainedGap(); found {
		t.cfg.Logger.Warn("a segment may be missing; run moldau cluster health", "dir", l.Dir(), "from", gap.From, "to", gap.To-1)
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

// remove ends a partition that this broker has no more, and deletes its log.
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
		return // never made, or of another topic
	}
	if err := t.drop(gone, img); err != nil {
		t.cfg.Logger.Error("failed to remove the log of a deleted partition", "partition", gone.TP.String(), "err", err)
	}
}

// take takes a partition out of the table, and its topic with the last one. It returns nil
// where the partition could not be opened.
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

// reconfigure gives the partitions of a topic its configs of now.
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

// CloseAll ends every partition, so that nobody waits any more; the logs stay the store's.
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
