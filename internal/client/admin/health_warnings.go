package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
)

// warnOfUpgrade reports the features that wait for cluster upgrade.
func (h *Health) warnOfUpgrade(plan UpgradePlan) {
	if h.PendingUpgrades = plan.Pending(); len(h.PendingUpgrades) == 0 {
		return
	}
	var do strings.Builder
	for _, b := range plan.Blockers {
		fmt.Fprintf(&do, "%s: %s; ", b.What, b.Do)
	}
	do.WriteString("run moldau cluster upgrade once every node runs the new release and you no longer need to go back")
	h.warn("an upgrade is waiting to be finalized: "+describeUpgrades(h.PendingUpgrades), do.String())
}

// warnOfSingleReplicas reports topics that are not replicated although they could be. The offsets
// topic is left to judgeOffsets, for which it is a problem.
func (h *Health) warnOfSingleReplicas(topics []kmsg.MetadataResponseTopic) {
	brokers := h.Brokers + len(h.MissingBrokers)
	for _, t := range topics {
		if brokers > 1 && TopicName(t) != offsetsTopic && hasSingleReplica(t) {
			h.SingleReplicaTopics = append(h.SingleReplicaTopics, TopicName(t))
		}
	}
	if len(h.SingleReplicaTopics) == 0 {
		return
	}
	slices.Sort(h.SingleReplicaTopics)
	what := "1 topic has"
	if n := len(h.SingleReplicaTopics); n > 1 {
		what = fmt.Sprintf("%d topics have", n)
	}
	h.warn(what+" only one replica (a partition is unavailable while its broker is down, and lost with its disk): "+prose.FirstNames(h.SingleReplicaTopics),
		fmt.Sprintf("run moldau cluster replicate -r %[1]d, or moldau topic alter TOPIC -r %[1]d for some of them; set default.replication.factor=%[1]d for new topics", min(brokers, 3)))
}

func hasSingleReplica(t kmsg.MetadataResponseTopic) bool {
	return slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.Replicas) == 1 })
}
