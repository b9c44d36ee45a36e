package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/segment"
)

// Apply applies one metadata change. A failure of one partition is logged, and does not affect the
// others: the change is already committed, whatever the state of this broker's disks.
func (t *Table) Apply(delta *metadata.Delta, img *metadata.Image) {
	changes := delta.LocalChanges(t.cfg.Node)
	t.hastenErasure(changes.Deleted, delta.ForgottenTopics())
	for i := range changes.Deleted {
		t.remove(&changes.Deleted[i], img)
	}
	t.applyRemoteLogs(delta, img)
	for _, linked := range delta.ChangedLinkedTopics() {
		t.reconfigure(linked.Name, img)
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
	for _, name := range t.affectedBy(delta.ChangedConfigs()) {
		t.reconfigure(name, img)
	}
}

// affectedBy returns the topics whose settings on this broker may depend on the resources, each once.
func (t *Table) affectedBy(changed []metadata.ConfigResource) (names []string) {
	for _, r := range changed {
		switch {
		case r.Type == metadata.ResourceTopic:
			names = append(names, r.Name)
		case r.Type == metadata.ResourceBroker && !t.isOtherBroker(r.Name):
			return t.topicNames()
		}
	}
	return names
}

func (t *Table) isOtherBroker(resource string) bool {
	node, err := strconv.Atoi(resource)
	return err == nil && node != int(t.cfg.Node)
}

func (t *Table) topicNames() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Sorted(maps.Keys(t.mu.byName))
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
	err := t.verify(local)
	if err == nil {
		err = t.endMissedTxns(local, img)
	}
	if err != nil {
		t.recordFailure(local, err)
		return false
	}
	p, err := t.ByID(local.TopicID, local.TP.Partition)
	if err == nil && t.replaceable(local) && errors.Is(p.Log().Err(), segment.ErrCorrupt) {
		err = t.closeReplica(p, local)
	}
	if err != nil {
		p, err = t.open(local, img)
		if err != nil {
			t.recordFailure(local, err)
			return false
		}
	}
	if err := p.ApplyCut(); err != nil {
		t.cfg.Logger.Error("failed to cut the records that a reversed link has saved", "partition", local.TP.String(), "err", err)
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
	t.follow(p)
	return local.Leader == t.cfg.Node && local.LeaderEpoch > epoch
}

// follow starts or stops fetching a partition, according to its state.
func (t *Table) follow(p *partition.Partition) {
	switch leader, epoch := p.Leader(); {
	case t.cfg.Followers == nil:
	case leader == t.cfg.Node || leader == ids.NoNode:
		t.cfg.Followers.Unfollow(p)
	default:
		t.cfg.Followers.Follow(p, leader, epoch)
	}
}

// open opens the partition's existing log, or creates one. A log of a deleted topic with the same
// name is removed first.
func (t *Table) open(local *metadata.LocalPartition, img *metadata.Image) (*partition.Partition, error) {
	config, policy := t.cfg.Settings(img, local.TP.Topic)
	config = policy.LogConfig(config, local.TP.Partition)
	l := t.cfg.Logs.Log(local.TP)
	ours := l != nil && t.cfg.Logs.Holds(local.TP, local.TopicID)
	if ours {
		l.SetConfig(config) // retention applies even if the log is only kept as the last copy
	}
	if err := t.checkRetained(local); err != nil {
		return nil, err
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
			segment.ErrCorrupt, l.Dir())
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
	if remote, ok := img.RemoteLog(local.TopicID, local.TP.Partition); ok {
		p.SetRemote(remote)
	}
	t.add(p, local)
	return p, nil
}

// add connects a new partition to the broker, and lets lookups find it.
func (t *Table) add(p *partition.Partition, local *metadata.LocalPartition) {
	p.OnTieringChange(t.tieringChanged)
	peers := t.cfg.Peers
	if t.cfg.ActiveBrokerEpoch != nil {
		key := keyOf(p)
		peers.ActiveBrokerEpoch = func(n ids.NodeID) int64 { return t.cfg.ActiveBrokerEpoch(key, n) }
	}
	p.SetPeers(peers)
	p.SetGate(t.cfg.Gate)
	t.mu.Lock()
	defer t.mu.Unlock()
	known := t.mu.byID[local.TopicID]
	p.ShareTraffic(&known.traffic)
	known.partitions[local.TP.Partition] = p
	known.localCount++
	delete(known.failed, local.TP.Partition)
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
		p.Configure(policy.LogConfig(config, p.TopicPartition().Partition), policy)
	}
}
