package mirror

import (
	"hash/crc32"
	"slices"
	"strings"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/internal/connect/clients"
)

// naming decides which topics are mirrored, and under which names.
type naming struct {
	sourceAlias, targetAlias, separator string
	identity                            bool
	topics, excludedTopics              patterns
	workerTopics                        []string
}

func newNaming(c connect.Config) naming {
	policy := c["replication.policy.class"]
	return naming{
		sourceAlias: c["source.cluster.alias"], targetAlias: c["target.cluster.alias"], separator: c["replication.policy.separator"],
		identity: policy == "identity" || policy == identityPolicy,
		topics:   compile(c, "topics"), excludedTopics: compile(c, "topics.exclude"),
		workerTopics: append(c.List(clients.WorkerTopics), c["offsets.storage.topic"], c["errors.deadletterqueue.topic.name"]),
	}
}

func (n *naming) targetName(topic string) string {
	if n.identity {
		return topic
	}
	return n.sourceAlias + n.separator + topic
}

// selects reports whether a topic of the source is mirrored. ontoItself says that the source is the
// worker's cluster.
func (n *naming) selects(topic string, ontoItself bool) bool {
	return n.topics.match(topic) && !n.excludedTopics.match(topic) && !n.internal(topic) && !n.loops(topic, ontoItself)
}

// internal reports whether a topic belongs to the brokers, to MirrorMaker 2 or to a worker.
func (n *naming) internal(topic string) bool {
	return strings.HasPrefix(topic, "__") || strings.HasPrefix(topic, ".") ||
		strings.HasPrefix(topic, "mm2") && strings.HasSuffix(topic, "internal") || strings.HasSuffix(topic, ".checkpoints.internal") ||
		slices.Contains(n.workerTopics, topic) || slices.Contains(n.workerTopics, n.targetName(topic))
}

// loops reports whether the name of a topic shows that it came from the target.
func (n *naming) loops(topic string, ontoItself bool) bool {
	if n.identity {
		return false
	}
	// One prefix of the source's own can be a coincidence. Two mean that the mirrors of both
	// directions use the same alias, and would lengthen the name without end.
	own := n.sourceAlias + n.separator
	return strings.Contains(n.separator+topic, n.separator+n.targetAlias+n.separator) ||
		strings.HasPrefix(topic, own+own) || ontoItself && strings.HasPrefix(topic, own)
}

// owner returns the task that mirrors a partition. It must not depend on which other topics exist,
// because tasks learn of them at different times, and it must never change: tasks of two versions
// run side by side during an upgrade.
func owner(topic string, partition int32, tasks int) int {
	return int((uint64(crc32.ChecksumIEEE([]byte(topic))) + uint64(partition)) % uint64(tasks))
}
