package admin

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/aside"
)

// faultsOf returns the faults in a response. Apache Kafka and older releases list none.
func faultsOf(resp *kmsg.DescribeLogDirsResponse) []aside.Fault {
	faults, err := aside.FaultsField.Get(&resp.UnknownTags)
	if err != nil || faults == nil {
		return nil
	}
	return *faults
}

// faultKinds says how each kind of fault is reported.
var faultKinds = []struct{ kind, severity, what, do string }{
	{
		kind: aside.Offline, severity: CheckProblem, what: "has an offline log for",
		do: "remove the cause, which the broker's log gives for each; for a damaged log, stop the broker and restore the partition's directory from a backup (docs/operate/backup.md#damaged-files), or delete the topic",
	},
	{
		kind: aside.Damaged, severity: CheckProblem, what: "has damaged records, and no replica that can take over, in",
		do: "start another replica, or stop the broker and restore the partition's directory from a backup (docs/operate/backup.md#damaged-files), or delete the damaged records with moldau topic trim and restart the broker",
	},
	{
		kind: aside.Gap, severity: CheckWarning, what: "may have lost a segment, which consumers skip, of",
		do: "unless the topic was once compacted, stop the broker and restore the segment; if another replica is in sync, remove the partition's directory instead, and it is fetched anew",
	},
	{
		kind: aside.Waiting, severity: CheckProblem, what: "cannot serve the latest records, nor groups and transactions that are stored there, until min.insync.replicas replicas are in sync, in",
		do: "start another replica; a lost node can start with its node.id, empty disks and --join. " +
			"To go on with one copy, run moldau topic alter TOPIC -c min.insync.replicas=1 for each of these topics, and undo that later",
	},
	{
		kind: aside.Uncompacted, severity: CheckWarning, what: "cannot compact",
		do: "if the disk is short, free space for what remains of one segment; for other causes, the broker's log says what to do",
	},
	{
		kind: aside.Outpaced, severity: CheckWarning, what: "is written faster than a follower copies, so that the follower or its move cannot catch up, in",
		do: "raise the throttle (docs/operate/scaling.md#throttles), check the follower's disk and network, or cancel the move",
	},
}

// judgeFaults reports the replicas that their brokers do not serve whole, which the metadata does not show.
func (h *Health) judgeFaults(v *Cluster) {
	for _, b := range v.dirs {
		faults := withoutFollowers(b, v.Topics)
		for _, k := range faultKinds {
			var names []string
			var cause string
			for _, f := range faults {
				if f.Kind != k.kind {
					continue
				}
				if names = append(names, fmt.Sprintf("%s-%d", f.Topic, f.Partition)); len(names) == 1 {
					cause = f.Cause
				}
			}
			if len(names) > 0 {
				what := fmt.Sprintf("broker %d %s %s: %s (%s: %s)", b.broker.NodeID, k.what, prose.Count(len(names), "partition"), prose.FirstNames(names), names[0], cause)
				h.report(k.severity, nil, Problem{What: what, Do: k.do})
			}
		}
	}
}

// withoutFollowers leaves out the offline replicas of partitions that another broker leads. They are
// fetched anew, and count as not in sync meanwhile.
func withoutFollowers(b brokerDirs, topics []kmsg.MetadataResponseTopic) []aside.Fault {
	if len(b.faults) == 0 {
		return nil
	}
	follows := make(map[aside.Fault]bool)
	for _, t := range topics {
		for _, p := range t.Partitions {
			follows[aside.Fault{Topic: TopicName(t), Partition: p.Partition}] = p.Leader >= 0 && p.Leader != b.broker.NodeID
		}
	}
	return slices.DeleteFunc(slices.Clone(b.faults), func(f aside.Fault) bool {
		return f.Kind == aside.Offline && follows[aside.Fault{Topic: f.Topic, Partition: f.Partition}]
	})
}
