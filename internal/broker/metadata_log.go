package broker

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/broker/replica"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// followers are told of each image, in order.
type followers struct {
	configs interface{ Reconfigure(*metadata.Image) }
	// partitions and then coordinators, which have their shards on them.
	partitions interface {
		Apply(*metadata.Delta, *metadata.Image)
		Retry(*metadata.Image) (led []metadata.LocalPartition)
	}
	coordinators interface {
		Apply(*metadata.Delta, *metadata.Image)
		Elected([]metadata.LocalPartition)
	}
	controller interface {
		Applied(img *metadata.Image, data []byte, deleted []*metadata.Topic)
		LeaderChanged(leader bool, epoch ids.LeaderEpoch)
	}
	elected func(img *metadata.Image) // this node leads from now on
	brokers func()                    // which brokers are at work has changed
	// deleted is called once a deletion of topics is applied. Their names are not given out again
	// until the controller has heard that.
	deleted  func()
	retained func() // retained topics have changed
	links    func() // anything but remote logs has changed; may be nil
}

// metadataLog turns committed entries into images. It is the quorum's StateMachine; all
// calls but Image and retry come from the quorum's goroutine.
type metadataLog struct {
	applying  sync.Mutex // held while partitions and coordinators follow
	image     atomic.Pointer[metadata.Image]
	hosted    atomic.Pointer[metadata.Hosted] // of image; stored just before it
	followers followers
	// expectedCluster is expected.cluster.id, or "". It is set before the first entry.
	expectedCluster string
	// node and incarnation are how this process registers.
	node        ids.NodeID
	incarnation ids.UUID
	epoch       atomic.Int64 // of this process's registration, -1 before
	// pendingImage is the image that is being applied to the table of partitions, or was last
	// applied. It is ahead of the published image. Coordinators use it, so that they know of a
	// deletion before any client does. Partitions use it, so that a high watermark does not wait
	// for a lost replica whose broker is still active in the published image.
	pendingImage atomic.Pointer[metadata.Image]
	// caughtUp is false until this process has registered; the quorum's goroutine's. The table is not shown
	// what comes before, entries of earlier lives: what it did then must not be done twice, like deleting the
	// log of a topic whose name, and directory, another one has since.
	caughtUp bool
	changed  chan struct{} // has a token when the ledger may be outdated
	logger   *slog.Logger
}

func newMetadataLog(node ids.NodeID, logger *slog.Logger) *metadataLog {
	m := &metadataLog{node: node, incarnation: ids.NewUUID(), changed: make(chan struct{}, 1), logger: logger}
	m.epoch.Store(-1)
	m.image.Store(metadata.NewDelta(nil).Apply(0, 0))
	m.pendingImage.Store(m.image.Load())
	m.hosted.Store(m.image.Load().HostedBy(node))
	return m
}

// activeBrokerEpoch returns the epoch of a broker that may be in a partition's ISR, and NoBrokerEpoch
// for one that may not.
func (m *metadataLog) activeBrokerEpoch(key replica.PartitionKey, node ids.NodeID) int64 {
	img := m.pendingImage.Load()
	b, ok := img.Broker(node)
	if !ok || !b.Active() {
		return partition.NoBrokerEpoch
	}
	t, ok := img.TopicByID(key.Topic)
	if ok && int(key.Partition) < len(t.Partitions) && !img.MayJoin(b, t.Partitions[key.Partition]) {
		return partition.NoBrokerEpoch
	}
	return b.Epoch
}

// Image returns the metadata as this node knows it now.
func (m *metadataLog) Image() *metadata.Image { return m.image.Load() }

// Apply takes one committed entry: the envelope of a decision, or nothing.
func (m *metadataLog) Apply(offset ids.Offset, epoch ids.LeaderEpoch, data []byte) error {
	delta := metadata.NewDelta(m.image.Load())
	if len(data) > 0 {
		recs, err := metadata.ReadEnvelope(data)
		if err != nil {
			return fmt.Errorf("metadata at offset %d: %w", offset, err)
		}
		for _, rec := range recs {
			if err := delta.Replay(rec); err != nil {
				return fmt.Errorf("metadata at offset %d: %w", offset, err)
			}
		}
	}
	img := delta.Apply(offset, epoch)
	if err := m.checkCluster(img); err != nil {
		return err
	}
	m.publish(delta, img, data)
	return nil
}

// checkCluster keeps the metadata of an unexpected cluster from everything that follows it. A handshake
// cannot: the other node may have had no cluster then.
func (m *metadataLog) checkCluster(img *metadata.Image) error {
	if have, want := img.ClusterID(), m.expectedCluster; have != "" && want != "" && have != want {
		return fmt.Errorf("the metadata is that of cluster %s, but expected.cluster.id is %s; "+
			"check the addresses of the controllers and the disks that they have mounted, or correct expected.cluster.id", have, want)
	}
	return nil
}

// Restore takes a snapshot in place of every entry before it.
func (m *metadataLog) Restore(offset ids.Offset, epoch ids.LeaderEpoch, snapshot []byte) error {
	img, err := metadata.ReadSnapshot(snapshot, offset, epoch)
	if err != nil {
		return fmt.Errorf("metadata snapshot of offset %d: %w", offset, err)
	}
	if err := m.checkCluster(img); err != nil {
		return err
	}
	if m.caughtUp && img.Lineage(m.image.Load().Position()) == metadata.Diverged {
		return fmt.Errorf("%w; restart this node, which then keeps whatever is newer", errRolledBack)
	}
	m.publish(metadata.Between(m.image.Load(), img), img, nil)
	return nil
}

// publish shows the image to everybody. Partitions come first: a client that was told of
// a topic finds it served.
func (m *metadataLog) publish(delta *metadata.Delta, img *metadata.Image, data []byte) {
	hosted := m.hosted.Load().After(delta)
	first := !m.caughtUp && m.registered(img) // the broker may have found a rollback: see clusterDefaults
	if first || slices.ContainsFunc(delta.ChangedConfigs(), func(r metadata.ConfigResource) bool { return r.Type == metadata.ResourceBroker }) {
		m.followers.configs.Reconfigure(img)
	}
	if m.registered(img) {
		// Before there is a partition, for what is fetched says it. It is another one where the broker was unregistered before it heard
		// of the first, and its request, sent again, has registered it once more.
		b, _ := img.Broker(m.node)
		m.epoch.Store(b.Epoch)
		if first {
			delta, m.caughtUp = metadata.Between(nil, img), true
		}
	}
	m.lead(delta, img)
	m.hosted.Store(hosted)
	// Commits of remote logs move the position too. The ledger's periodic write is enough for them.
	if before := m.image.Swap(img).Position(); before.IsZero() || before != img.Position() && !delta.OnlyRemoteLogs() {
		m.noteChange()
	}
	if delta.BrokersChanged() {
		m.followers.brokers()
	}
	if m.followers.links != nil && !delta.OnlyRemoteLogs() {
		m.followers.links()
	}
	deleted := delta.DeletedTopics()
	m.followers.controller.Applied(img, data, deleted)
	if m.caughtUp && len(deleted) > 0 {
		m.followers.deleted()
	}
	if m.caughtUp && delta.RetainedChanged() {
		m.followers.retained()
	}
}

func (m *metadataLog) noteChange() {
	select {
	case m.changed <- struct{}{}:
	default:
	}
}

// lead has partitions and coordinators follow.
func (m *metadataLog) lead(delta *metadata.Delta, img *metadata.Image) {
	m.applying.Lock()
	defer m.applying.Unlock()
	m.pendingImage.Store(img)
	if m.caughtUp {
		m.followers.partitions.Apply(delta, img)
		m.followers.coordinators.Apply(delta, img)
	}
}

// retry has partitions opened that could not be before. There are none before this broker has registered.
func (m *metadataLog) retry() {
	m.applying.Lock()
	defer m.applying.Unlock()
	if led := m.followers.partitions.Retry(m.pendingImage.Load()); len(led) > 0 {
		m.followers.coordinators.Elected(led)
	}
	m.noteChange()
}

// Snapshot returns the image of now for the quorum to keep.
func (m *metadataLog) Snapshot() ([]byte, error) { return m.image.Load().AppendSnapshot(nil), nil }

// registered tells whether the cluster knows this process.
func (m *metadataLog) registered(img *metadata.Image) bool {
	b, known := img.Broker(m.node)
	return known && b.Incarnation == m.incarnation
}

// atWork tells whether this process is registered and unfenced.
func (m *metadataLog) atWork() bool {
	b, known := m.Image().Broker(m.node)
	return known && b.Incarnation == m.incarnation && !b.Fenced
}

// displaced returns an error where the registration of this process, of that broker epoch, is no more.
func (m *metadataLog) displaced(epoch int64) error {
	img := m.Image()
	switch b, known := img.Broker(m.node); {
	case known && b.Incarnation != m.incarnation && b.Epoch > epoch:
		return gone(m.node, kerr.StaleBrokerEpoch.Code)
	case !known && int64(img.Offset) >= epoch:
		return gone(m.node, kerr.BrokerIDNotRegistered.Code)
	}
	return nil
}

// LeaderChanged tells that this node leads the quorum in epoch from now on, or does not. Who
// leads has applied every entry of earlier epochs.
func (m *metadataLog) LeaderChanged(leader bool, epoch ids.LeaderEpoch) {
	m.logger.Info("metadata leader changed", "leading", leader, "epoch", int32(epoch))
	m.followers.controller.LeaderChanged(leader, epoch)
	if leader {
		m.followers.elected(m.image.Load())
	}
}
