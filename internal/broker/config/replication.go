package config

import (
	"strconv"
	"strings"
	"time"
)

// The values of replica.selector.class that are understood.
const (
	rackAwareSelector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	leaderSelector    = "org.apache.kafka.common.replica.LeaderSelector"
)

// Replication is how brokers follow each other.
type Replication struct {
	LagMax time.Duration // replica.lag.time.max.ms

	FetchBytes         int32         // replica.fetch.max.bytes
	FetchMinBytes      int32         // replica.fetch.min.bytes
	FetchResponseBytes int32         // replica.fetch.response.max.bytes
	FetchWait          time.Duration // replica.fetch.wait.max.ms
	FetchBackoff       time.Duration // replica.fetch.backoff.ms

	BalanceInterval time.Duration // between two looks at the preferred leaders; 0 is never

	RackAware bool // consumers read from a replica in their rack
}

// Throttles are the limits on replication in bytes per second, -1 for none. They are dynamic.
type Throttles struct {
	Leader   int64 // leader.replication.throttled.rate
	Follower int64 // follower.replication.throttled.rate
	Balancer int64 // balancer.throttle.bytes.per.second
	Dirs     int64 // replica.alter.log.dirs.io.max.bytes.per.second
}

// PlannedDirs returns the limit on the balancer's moves between the directories of a broker.
func (t Throttles) PlannedDirs() int64 {
	if t.Dirs >= 0 {
		return t.Dirs
	}
	return t.Balancer
}

func (b *Broker) resolveThrottles() {
	rate := func(name string) int64 {
		if v, set := b.values.get(name); set {
			return v.n
		}
		return -1
	}
	b.Throttles = Throttles{
		Leader:   rate("leader.replication.throttled.rate"),
		Follower: rate("follower.replication.throttled.rate"),
		Balancer: rate("balancer.throttle.bytes.per.second"),
		Dirs:     rate("replica.alter.log.dirs.io.max.bytes.per.second"),
	}
}

// ThrottledReplicas returns which of this broker's replicas a topic with these configs lists as
// throttled, on the leader side and on the follower side. nil means none.
func (b *Broker) ThrottledReplicas(overrides map[string]string) (leader, follower func(partition int32) bool) {
	r := topicValues{overrides, &b.values}
	listed := func(name string) func(int32) bool {
		v, _ := r.get(name)
		if len(v.list) == 0 {
			return nil
		}
		all, here := v.list[0] == "*", map[int32]bool{}
		for _, entry := range v.list {
			partition, broker, _ := strings.Cut(entry, ":")
			number, err := strconv.ParseInt(partition, 10, 32)
			if node, nodeErr := strconv.Atoi(broker); err == nil && nodeErr == nil && node == int(b.NodeID) {
				here[int32(number)] = true
			}
		}
		return func(partition int32) bool { return all || here[partition] }
	}
	return listed("leader.replication.throttled.replicas"), listed("follower.replication.throttled.replicas")
}

func (b *Broker) resolveReplication() {
	v := &b.values
	b.Replication = Replication{
		LagMax:             milliseconds(v.number("replica.lag.time.max.ms")),
		FetchBytes:         int32(v.number("replica.fetch.max.bytes")),
		FetchMinBytes:      int32(v.number("replica.fetch.min.bytes")),
		FetchResponseBytes: int32(v.number("replica.fetch.response.max.bytes")),
		FetchWait:          milliseconds(v.number("replica.fetch.wait.max.ms")),
		FetchBackoff:       milliseconds(v.number("replica.fetch.backoff.ms")),
	}
	switch selector := v.str("replica.selector.class"); selector {
	case "", leaderSelector:
	case rackAwareSelector:
		b.Replication.RackAware = true
	default:
		b.Warnings = append(b.Warnings, b.problem("replica.selector.class", "%s is not supported, so consumers read from leaders; use %s", selector, rackAwareSelector).Error())
	}
	if v.flag("auto.leader.rebalance.enable") {
		b.Replication.BalanceInterval = time.Duration(v.number("leader.imbalance.check.interval.seconds")) * time.Second
	}
}

// checkReplication wants a replica that waits for records to stay in sync (Java: KafkaConfig.validateValues).
func (b *Broker) checkReplication() error {
	const lag, wait = "replica.lag.time.max.ms", "replica.fetch.wait.max.ms"
	if b.Replication.FetchWait <= b.Replication.LagMax {
		return nil
	}
	name := lag
	if !b.values.explicit(lag) {
		name = wait
	}
	return b.problem(name, "%s=%d is more than %s=%d; an idle follower would drop out of the ISR", wait, b.values.number(wait), lag, b.values.number(lag))
}
