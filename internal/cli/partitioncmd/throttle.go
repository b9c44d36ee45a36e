package partitioncmd

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/cli/command"
	"github.com/moldau/moldau/internal/cli/reassign"
	"github.com/moldau/moldau/internal/client/admin"
)

// Kafka's replication throttle (KIP-73) is a rate on each broker, and on each topic a list of the
// replicas that it applies to, as PARTITION:BROKER.
const (
	leaderThrottled   = "leader.replication.throttled.replicas"
	followerThrottled = "follower.replication.throttled.replicas"
)

var throttleRates = []string{"leader.replication.throttled.rate", "follower.replication.throttled.rate"}

// throttledReplicas holds the entries of the two lists, by topic and config name.
type throttledReplicas map[string]map[string][]string

// describeThrottles reads the lists of the topics. A topic that is gone has none.
func describeThrottles(ctx context.Context, adm *kadm.Client, topics []string) (throttledReplicas, error) {
	all := throttledReplicas{}
	for batch := range slices.Chunk(topics, admin.ConfigBatch) {
		described, err := adm.DescribeTopicConfigs(ctx, batch...)
		if err != nil {
			return nil, err
		}
		for _, t := range described {
			all[t.Name] = map[string][]string{}
			for _, c := range t.Configs {
				if (c.Key == leaderThrottled || c.Key == followerThrottled) && c.MaybeValue() != "" {
					all[t.Name][c.Key] = strings.Split(strings.ReplaceAll(c.MaybeValue(), " ", ""), ",")
				}
			}
		}
	}
	return all, nil
}

// writeThrottles replaces the two lists of a topic.
func writeThrottles(ctx context.Context, adm *kadm.Client, topic string, lists map[string][]string) error {
	var changes []kadm.AlterConfig
	for _, name := range []string{leaderThrottled, followerThrottled} {
		change := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name}
		if entries := lists[name]; slices.Contains(entries, "*") {
			continue // it covers every replica, and cannot be mixed with entries
		} else if len(entries) > 0 {
			change.Op, change.Value = kadm.SetConfig, new(strings.Join(slices.Compact(slices.Sorted(slices.Values(entries))), ","))
		}
		changes = append(changes, change)
	}
	return alterError(adm.AlterTopicConfigs(ctx, changes, topic))
}

func alterError(results kadm.AlterConfigsResponses, err error) error {
	for _, r := range results {
		if err == nil && r.Err != nil {
			err = fmt.Errorf("%s: %w %s", r.Name, r.Err, r.ErrMessage)
		}
	}
	return err
}

// changeRates applies op to both rates on those brokers that are up and chosen.
func changeRates(ctx context.Context, adm *kadm.Client, op kadm.IncrementalOp, value *string, chosen func(int32) bool) error {
	up, err := adm.ListBrokers(ctx)
	if err != nil {
		return err
	}
	brokers := slices.DeleteFunc(up.NodeIDs(), func(id int32) bool { return !chosen(id) })
	if len(brokers) == 0 {
		return nil // no brokers would stand for the cluster-wide default
	}
	var changes []kadm.AlterConfig
	for _, name := range throttleRates {
		changes = append(changes, kadm.AlterConfig{Op: op, Name: name, Value: value})
	}
	return alterError(adm.AlterBrokerConfigs(ctx, changes, brokers...))
}

// setThrottle limits what the old replicas of the moves send, and what the new ones fetch.
func setThrottle(ctx context.Context, m *reassign.Client, moves []admin.Move, rate command.ByteRate) error {
	var set kadm.TopicsSet
	involved := map[int32]bool{}
	for _, mv := range moves {
		set.Add(mv.Topic, mv.Partition)
	}
	err := m.Request(ctx, func(ctx context.Context, adm *kadm.Client) error {
		lists, err := describeThrottles(ctx, adm, set.Topics())
		if err != nil {
			return err
		}
		for _, mv := range moves {
			for name, brokers := range map[string][]int32{leaderThrottled: mv.From, followerThrottled: admin.Except(mv.To, mv.From)} {
				for _, id := range brokers {
					lists[mv.Topic][name] = append(lists[mv.Topic][name], fmt.Sprintf("%d:%d", mv.Partition, id))
					involved[id] = true
				}
			}
		}
		for topic := range set {
			if err := writeThrottles(ctx, adm, topic, lists[topic]); err != nil {
				return err
			}
		}
		return changeRates(ctx, adm, kadm.SetConfig, new(rate.String()), func(id int32) bool { return involved[id] })
	})
	if err != nil {
		return fmt.Errorf("setting the throttle failed, so no move was started: %w", err)
	}
	return nil
}

// unthrottle takes the partitions in set that are not moving out of the lists. If that leaves no
// throttled replica in the cluster, it also removes the brokers' rates. justSet says that this
// command wrote the lists, which a broker may not show yet.
func unthrottle(ctx context.Context, m *reassign.Client, set kadm.TopicsSet, justSet bool) error {
	err := m.Request(ctx, func(ctx context.Context, adm *kadm.Client) error {
		moves, err := admin.ListReassignments(ctx, m.Kafka, m.Timeout)
		if err != nil {
			return err
		}
		var idle kadm.TopicsSet
		set.Each(func(topic string, partition int32) { idle.Add(topic, partition) })
		for _, mv := range moves {
			idle.Delete(mv.Topic, mv.Partition)
		}
		lists, err := describeThrottles(ctx, adm, idle.Topics())
		if err != nil {
			return err
		}
		changed := false
		for topic := range lists {
			if lists.remove(topic, idle) || justSet {
				if err := writeThrottles(ctx, adm, topic, lists[topic]); err != nil {
					return err
				}
				changed = true
			}
		}
		if !changed {
			return nil
		}
		return removeUnusedRates(ctx, m, adm, lists)
	})
	if err != nil {
		return fmt.Errorf("removing the throttle: %w; run the command again", err)
	}
	return nil
}

// remove drops the entries of a topic's partitions in set, and reports whether there were any.
func (t throttledReplicas) remove(topic string, set kadm.TopicsSet) (removed bool) {
	for name, entries := range t[topic] {
		t[topic][name] = slices.DeleteFunc(entries, func(entry string) bool {
			number, _, _ := strings.Cut(entry, ":")
			partition, err := strconv.ParseInt(number, 10, 32)
			return err == nil && set.Lookup(topic, int32(partition))
		})
		removed = removed || len(t[topic][name]) < len(entries)
	}
	return removed
}

// removeUnusedRates removes the brokers' rates unless a topic still has throttled replicas.
// written has the lists that were just stored.
func removeUnusedRates(ctx context.Context, m *reassign.Client, adm *kadm.Client, written throttledReplicas) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, m.Kafka)
	if err != nil {
		return err
	}
	var topics []string
	for _, t := range metadata.Topics {
		topics = append(topics, admin.TopicName(t))
	}
	all, err := describeThrottles(ctx, adm, topics)
	if err != nil {
		return err
	}
	for topic, lists := range all {
		if newer, ok := written[topic]; ok {
			lists = newer
		}
		if len(lists[leaderThrottled])+len(lists[followerThrottled]) > 0 {
			return nil
		}
	}
	return changeRates(ctx, adm, kadm.DeleteConfig, nil, func(int32) bool { return true })
}
