package metadata

import (
	"hash/maphash"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/moldau/moldau/internal/base/ordered"
	"github.com/moldau/moldau/internal/kafka/acl"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// Image is the metadata after one entry of the metadata log. It and everything that
// it hands out never change, and must not be changed by who gets it.
type Image struct {
	Offset ids.Offset      // of the last entry applied; 0 before the first, which has 1
	Epoch  ids.LeaderEpoch // of that entry

	hadScramUsers  bool
	clusterID      string
	voters         []Voter
	features       map[string]int16
	topicsSum      uint64
	nextProducerID ids.ProducerID
	partitionCount int
	balancer       BalancerRecord
	maintenance    *MaintenanceRecord // nil for no node; replaced, never changed
	acls           *acl.Set
	quotas         *Quotas
	position       Position
	timelines      []Position           // the ends of those before the current one, oldest first
	disks          map[ids.NodeID]Disks // replaced, never changed
	remoteOwner    RemoteOwner
	backup         Backup
	links          map[string]*Link // by name; replaced, never changed

	// Images share the nodes of these trees, so a Delta changes only copies.
	topics     ordered.Map[*Topic] // by name
	topicsByID topicsByID
	unified    ordered.Map[struct{}]                  // the unifiedKey of every topic
	moving     ordered.Map[ids.TopicPartition]        // the partitions that have a move, by moveKey
	brokers    ordered.Map[*Broker]                   // by brokerKey
	configs    ordered.Map[*resourceConfig]           // by ConfigResource.key
	scram      ordered.Map[map[int8]*ScramCredential] // by user and mechanism
	tokens     ordered.Map[*Token]                    // by id

	// Remote logs are kept apart from the topics, so that a commit copies no topic's partitions.
	remoteLogs    ordered.Map[*RemoteLogRecord] // by RemotePartition.key
	deletedRemote ordered.Map[string]           // topic names by the 16 bytes of the id
	backupTopics  ordered.Map[BackupTopic]      // by the 16 bytes of the id

	retained ordered.Map[*RetainedTopic] // by the 16 bytes of the id
	// lastRetainedMs is at least the DeletedMs of every retained topic.
	lastRetainedMs int64
}

// Topic is a topic and its partitions, by number.
type Topic struct {
	Name       string
	ID         ids.TopicID
	Partitions []*Partition // those that an entry does not change are shared with the image before
	Outcomes   []TxnOutcome // oldest first
	Link       *LinkedTopic // nil unless a link copies the topic, or has
}

// Partition is one partition.
type Partition struct {
	Replicas       []ids.NodeID // in order of preference
	ISR            []ids.NodeID
	Leader         ids.NodeID // ids.NoNode while nobody leads
	LeaderEpoch    ids.LeaderEpoch
	PartitionEpoch int32             // counts every change (KIP-497)
	Directories    []ids.DirectoryID // of Replicas, one for one; see UnassignedDirectory

	// ELR are the eligible leader replicas (KIP-966): they left the ISR when it had no more
	// than min.insync.replicas, so they have every record that was ever visible. Nil for none.
	ELR []ids.NodeID
	// LastKnownELR has the last leader of a partition without ISR, where it may have lost
	// records; it may lead again where no replica is left that cannot. Nil for none.
	LastKnownELR []ids.NodeID

	Placement
}

// UnassignedDirectory stands for a directory that the broker has yet to choose (KIP-858).
var UnassignedDirectory = ids.ZeroUUID

// Broker is a registered broker.
type Broker struct {
	ID            ids.NodeID
	Epoch         int64 // the offset of the entry that registered this incarnation
	Incarnation   ids.UUID
	Endpoints     []Endpoint
	Rack          *string
	Dirs          []ids.DirectoryID
	Fenced        bool
	CleanShutdown bool // the incarnation before this one closed its directories
	// InControlledShutdown tells that the broker has asked to leave: it leads nothing new.
	InControlledShutdown bool
	// OfflineDirs are those of Dirs that have failed since, and those that had failed when the broker started and may come back; FullDirs those without room. Nil for none.
	OfflineDirs, FullDirs []ids.DirectoryID
	Features              []FeatureRange // see Supports
}

// Active tells whether the broker may lead and be in sync.
func (b *Broker) Active() bool { return !b.Fenced && !b.InControlledShutdown }

// Resource types of Kafka that have configurations here.
const (
	ResourceTopic  int8 = 2
	ResourceBroker int8 = 4 // the name is a node id, or "" for all brokers
	ResourceGroup  int8 = 32
)

// ConfigResource names what has configurations.
type ConfigResource struct {
	Type int8
	Name string
}

// RollbackResource holds the cluster-wide config that pauses cleanup after a rollback. Kept among the other
// cluster defaults, it would be removed by a request that replaces them, and a controller of an
// earlier release, which does not know its name, would reject every change of them.
var RollbackResource = ConfigResource{Type: ResourceBroker, Name: "rollback"}

func (r ConfigResource) key() string { return string([]byte{byte(r.Type)}) + r.Name }

type resourceConfig struct {
	resource ConfigResource
	values   map[string]string
}

// ClusterID returns the cluster's id, "" before the first entry.
func (img *Image) ClusterID() string { return img.clusterID }

// Voters returns the members that the quorum began with.
func (img *Image) Voters() []Voter { return img.voters }

// Features returns the finalized features and their levels, all above 0.
func (img *Image) Features() map[string]int16 { return img.features }

// NextProducerID returns the lowest producer id never handed out.
func (img *Image) NextProducerID() ids.ProducerID { return img.nextProducerID }

// Topic returns the topic of that name.
func (img *Image) Topic(name string) (*Topic, bool) { return img.topics.Get(name) }

// CollidingTopic returns a topic whose name equals name once '.' and '_' are the same, as they are in names of metrics.
func (img *Image) CollidingTopic(name string) (found string, ok bool) {
	prefix := unifiedKey(name, "")
	img.unified.Ascend(prefix, func(key string, _ struct{}) bool {
		found, ok = strings.CutPrefix(key, prefix)
		return false
	})
	return found, ok
}

// unifiedKey orders topics by their names with '_' for every '.' (Java: Topic.unifyCollisionChars), then by the names themselves:
// topics that one request has made may collide.
func unifiedKey(name, topic string) string {
	return strings.ReplaceAll(name, ".", "_") + "\x00" + topic
}

// Topics returns all topics in the order of their names.
func (img *Image) Topics() iter.Seq[*Topic] { return img.TopicsFrom("") }

// TopicsFrom returns the topics whose name is from or greater, in the order of names.
func (img *Image) TopicsFrom(from string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		img.topics.Ascend(from, func(_ string, t *Topic) bool { return yield(t) })
	}
}

// TopicCount returns how many topics there are.
func (img *Image) TopicCount() int { return img.topics.Len() }

// TopicsSum returns a checksum of the set of topic names. It means nothing to another process.
func (img *Image) TopicsSum() uint64 { return img.topicsSum }

var topicsSeed = maphash.MakeSeed()

// toggleName adds a name to TopicsSum, or takes it out again.
func (img *Image) toggleName(name string) { img.topicsSum ^= maphash.String(topicsSeed, name) }

// PartitionCount returns how many partitions all topics have together.
func (img *Image) PartitionCount() int { return img.partitionCount }

// Partition returns partition p of the topic named.
func (img *Image) Partition(tp ids.TopicPartition) (*Partition, bool) {
	t, ok := img.topics.Get(tp.Topic)
	if !ok || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return nil, false
	}
	return t.Partitions[tp.Partition], true
}

// Broker returns a registered broker.
func (img *Image) Broker(id ids.NodeID) (*Broker, bool) { return img.brokers.Get(brokerKey(id)) }

// brokerKey sorts as the ids of brokers do, which are not negative.
func brokerKey(id ids.NodeID) string {
	return string([]byte{byte(id >> 24), byte(id >> 16), byte(id >> 8), byte(id)})
}

// Brokers returns all registered brokers in the order of their ids.
func (img *Image) Brokers() iter.Seq[*Broker] {
	return func(yield func(*Broker) bool) {
		img.brokers.Scan(func(_ string, b *Broker) bool { return yield(b) })
	}
}

// Config returns what is set for a resource, nil where nothing is.
func (img *Image) Config(r ConfigResource) map[string]string {
	if c, ok := img.configs.Get(r.key()); ok {
		return c.values
	}
	return nil
}

// ClusterDefaults returns what is set for all brokers, with RollbackResource, in a map of the caller's.
func (img *Image) ClusterDefaults() map[string]string {
	defaults := make(map[string]string)
	maps.Copy(defaults, img.Config(ConfigResource{Type: ResourceBroker}))
	maps.Copy(defaults, img.Config(RollbackResource))
	return defaults
}

// Configured returns the names of the resources of a type that have configurations, in order.
func (img *Image) Configured(resourceType int8) []string {
	var names []string
	img.configs.Ascend(ConfigResource{Type: resourceType}.key(), func(_ string, c *resourceConfig) bool {
		if c.resource.Type != resourceType {
			return false
		}
		names = append(names, c.resource.Name)
		return true
	})
	return names
}

// Records returns the records which, replayed on an empty image, give one equal to
// img but for Offset and Epoch.
func (img *Image) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		_ = img.yieldCluster(yield) && img.yieldBrokers(yield) && img.yieldRetained(yield) &&
			img.yieldTopics(yield) && img.yieldConfigs(yield) && img.yieldSecurity(yield) && img.yieldTokens(yield) &&
			img.yieldRemoteOwner(yield) && img.yieldRemoteLogs(yield) && img.yieldDeletedRemote(yield) && img.yieldBackup(yield) &&
			img.yieldLinks(yield) && img.yieldDisks(yield) && img.yieldTimelines(yield)
	}
}

func (img *Image) yieldCluster(yield func(Record) bool) bool {
	if img.clusterID != "" && !yield(&ClusterRecord{ClusterID: img.clusterID, Voters: img.voters}) {
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(img.features)) {
		if !yield(&FeatureLevelRecord{Name: name, FeatureLevel: img.features[name]}) {
			return false
		}
	}
	if !img.balancer.empty() && !yield(new(img.balancer)) {
		return false
	}
	if img.maintenance != nil && !yield(img.maintenance) {
		return false
	}
	if img.nextProducerID == 0 {
		return true
	}
	return yield(&ProducerIdsRecord{BrokerID: ids.NoNode, BrokerEpoch: -1, NextProducerID: img.nextProducerID})
}

func (img *Image) yieldBrokers(yield func(Record) bool) bool {
	for b := range img.Brokers() {
		if !yield(b.Record()) {
			return false
		}
	}
	return true
}

// Record returns the record that makes b as it is.
func (b *Broker) Record() *RegisterBrokerRecord {
	return &RegisterBrokerRecord{
		BrokerID: b.ID, IncarnationID: b.Incarnation, BrokerEpoch: b.Epoch, Endpoints: b.Endpoints,
		Rack: b.Rack, LogDirs: b.Dirs, Fenced: b.Fenced, CleanShutdown: b.CleanShutdown,
		InControlledShutdown: b.InControlledShutdown, OfflineDirs: b.OfflineDirs, FullDirs: b.FullDirs, Features: b.Features,
	}
}

func (img *Image) yieldTopics(yield func(Record) bool) bool {
	for t := range img.Topics() {
		if !t.yield(yield) {
			return false
		}
	}
	return true
}

func (t *Topic) yield(yield func(Record) bool) bool {
	if !yield(&TopicRecord{Name: t.Name, TopicID: t.ID}) {
		return false
	}
	for i := range t.Partitions {
		if !yield(&PartitionRecord{TopicID: t.ID, PartitionID: int32(i), Partition: *t.Partitions[i]}) {
			return false
		}
	}
	for _, o := range t.Outcomes {
		if !yield(&TxnOutcomeRecord{TopicID: t.ID, Outcome: o}) {
			return false
		}
	}
	return t.Link == nil || yield(&LinkedTopicRecord{TopicID: t.ID, Link: *t.Link})
}

func (img *Image) yieldConfigs(yield func(Record) bool) bool {
	more := true
	img.configs.Scan(func(_ string, c *resourceConfig) bool {
		more = yieldConfig(yield, c.resource, c.values)
		return more
	})
	return more
}

func yieldConfig(yield func(Record) bool, r ConfigResource, values map[string]string) bool {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !yield(&ConfigRecord{Resource: r, Name: name, Value: new(values[name])}) {
			return false
		}
	}
	return true
}

// DefaultMinISR returns min.insync.replicas of a topic that sets none and inherits
// none: a majority of the usual three replicas, and one of fewer.
func DefaultMinISR(replicationFactor int) int {
	if replicationFactor >= 3 {
		return 2
	}
	return 1
}

// MinISR returns the effective min.insync.replicas of a partition with the given number of
// replicas; configured is 0 if the setting is not set at any level. The leader and the controller
// must agree on it: a replica is an eligible leader only if the high watermark stopped when it
// left the ISR.
func MinISR(configured, replicas int) int {
	if configured == 0 {
		configured = DefaultMinISR(replicas)
	}
	return min(configured, replicas)
}
