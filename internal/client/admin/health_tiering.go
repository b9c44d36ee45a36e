package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moldau/moldau/internal/base/prose"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// TieringCheck names the check of tiered storage, which is left out if no broker uses that.
const TieringCheck = "tiering"

// The uploads of a partition are behind if this much waits in closed segments.
const (
	behindBytes    = 1 << 30
	behindSegments = 3
)

// troubledTopicsMax is how many topics get a finding of their own.
const troubledTopicsMax = 10

// tieringQuery asks for every tiered partition. A probe gets half of the time that is left, so that a
// bucket that hangs is not taken for a broker that does.
func (e *examiner) tieringQuery(ctx context.Context) *wire.TieringQuery {
	query := &wire.TieringQuery{Survey: true}
	if end, ok := ctx.Deadline(); ok && e.probe {
		query.ProbeMs = max(1, time.Until(end).Milliseconds()/2)
	}
	return query
}

// isTiered reports whether any broker reports a tiered partition of the topic.
func (v *Cluster) isTiered(topic string) bool {
	return slices.ContainsFunc(v.dirs, func(b brokerDirs) bool {
		return slices.ContainsFunc(b.tiering.Replicas, func(r wire.TieredReplica) bool { return r.Topic == topic })
	})
}

// checkTiering judges tiered storage, if any broker uses it. Its problems have a subject, and so leave
// the cluster healthy: a rolling restart may be what brings the new credentials or the right URL.
func (h *Health) checkTiering(all []brokerDirs) {
	urls := make(map[string][]int32)
	var led []wire.TieredReplica
	for _, b := range all {
		if b.err == nil && b.denied == nil {
			urls[b.tiering.URL] = append(urls[b.tiering.URL], b.broker.NodeID)
		}
		for _, r := range b.tiering.Replicas {
			if r.Leader {
				led = append(led, r)
			}
		}
	}
	without := urls[""]
	delete(urls, "")
	leaderless := leaderlessTiered(all)
	used := len(led)+len(leaderless) > 0
	if len(urls) == 0 && !used {
		return
	}
	h.judgeURLs(urls, without, used)
	h.judgeBuckets(all)
	h.judgeTieredReplicas(all)
	h.warnOfUploads(led)
	h.warnOfRetention(led)
	h.warnOfLeaderless(leaderless)
	h.closeCheck(TieringCheck, tieringSummary(led, leaderless))
}

// leaderlessTiered returns the tiered partitions that a broker finds without a leader, and none leads.
func leaderlessTiered(all []brokerDirs) map[TopicPartition]wire.LeaderlessPartition {
	found := make(map[TopicPartition]wire.LeaderlessPartition)
	for _, b := range all {
		for _, p := range b.tiering.Leaderless {
			found[TopicPartition{Topic: p.Topic, Partition: p.Partition}] = p
		}
	}
	for _, b := range all {
		for _, r := range b.tiering.Replicas {
			if r.Leader {
				delete(found, TopicPartition{Topic: r.Topic, Partition: r.Partition})
			}
		}
	}
	return found
}

func (h *Health) warnOfLeaderless(leaderless map[TopicPartition]wire.LeaderlessPartition) {
	var partitions []TroubledPartition
	for _, p := range sortedPartitions(leaderless) {
		partitions = append(partitions, TroubledPartition{Topic: p.Topic, Partition: p.Partition})
	}
	if len(partitions) > 0 {
		h.warn(some(partitions, "records in the bucket, and no leader to read or check them"), "start their replicas, which moldau partition ls --leaderless lists")
	}
}

// warnOfRetention reports the first warning of each topic's leaders.
func (h *Health) warnOfRetention(led []wire.TieredReplica) {
	warned := make(map[string]bool)
	for _, r := range led {
		if r.Warning != "" && !warned[r.Topic] && len(warned) < troubledTopicsMax {
			warned[r.Topic] = true
			h.report(CheckWarning, nil, tieringProblem(fmt.Sprintf("partition %d of tiered topic %q: ", r.Partition, r.Topic), r.Warning))
		}
	}
}

func tieringSummary(led []wire.TieredReplica, leaderless map[TopicPartition]wire.LeaderlessPartition) string {
	var remote, waiting int64
	for _, p := range leaderless {
		remote += p.RemoteBytes
	}
	for _, r := range led {
		remote += r.RemoteBytes
		waiting += r.WaitingBytes
	}
	return fmt.Sprintf("%s, %s in the bucket, %s waiting", prose.Count(len(led)+len(leaderless), "partition"), prose.Bytes(remote), prose.Bytes(waiting))
}

// brokersText returns "broker 1" or "brokers 1,2".
func brokersText(brokers []int32) string {
	if len(brokers) == 1 {
		return "broker " + prose.Nodes(brokers)
	}
	return "brokers " + prose.Nodes(brokers)
}

// judgeURLs compares the brokers' buckets. urls has the brokers of each, and without those that have none.
func (h *Health) judgeURLs(urls map[string][]int32, without []int32, used bool) {
	sorted := slices.Sorted(maps.Keys(urls))
	if len(without) > 0 {
		p := Problem{
			What: fmt.Sprintf("tiered storage is not set up on %s, where tiered partitions can be neither uploaded nor read from the bucket", brokersText(without)),
			Do:   "set remote.log.storage.system.enable=true and the same remote.storage.url on every broker, and restart them",
		}
		if used {
			h.report(CheckProblem, &Subject{Kind: "bucket", Name: strings.Join(sorted, ", ")}, p)
		} else {
			h.report(CheckWarning, nil, p)
		}
	}
	if len(urls) > 1 {
		var uses []string
		for _, url := range sorted {
			uses = append(uses, url+" on "+brokersText(urls[url]))
		}
		h.warn("brokers differ in remote.storage.url: "+strings.Join(uses, ", "), "give all brokers the same one, and restart those that change")
	}
}

// judgeBuckets reports each problem of a bucket once, with the brokers that have it.
func (h *Health) judgeBuckets(all []brokerDirs) {
	type trouble struct{ url, text string }
	var order []trouble
	brokers := make(map[trouble][]int32)
	for _, b := range all {
		if b.tiering.URL == "" {
			continue // see judgeURLs
		}
		for _, text := range append([]string{b.tiering.Problem}, b.tiering.ProbeProblems...) {
			if text == "" {
				continue
			}
			t := trouble{url: b.tiering.URL, text: text}
			if brokers[t] == nil {
				order = append(order, t)
			}
			brokers[t] = append(brokers[t], b.broker.NodeID)
		}
	}
	for _, t := range order {
		h.report(CheckProblem, &Subject{Kind: "bucket", Name: t.url}, tieringProblem("tiered storage on "+brokersText(brokers[t])+": ", t.text))
	}
}

// judgeTieredReplicas reports the first problem of each topic that its broker's bucket does not explain.
// A loss takes precedence.
func (h *Health) judgeTieredReplicas(all []brokerDirs) {
	first := make(map[string]Problem)
	counts := make(map[string]int)
	hasLoss := make(map[string]bool)
	reports := make(map[int32]wire.TieringReport)
	for _, b := range all {
		reports[b.broker.NodeID] = b.tiering
	}
	for _, b := range all {
		for _, r := range b.tiering.Replicas {
			if r.Problem == "" || b.tiering.Problem != "" && strings.HasSuffix(r.Problem, b.tiering.Problem) {
				continue
			}
			if lost := r.Leader && r.Loss != nil; counts[r.Topic] == 0 || lost && !hasLoss[r.Topic] {
				p := tieringProblem(fmt.Sprintf("partition %d of tiered topic %q, on broker %d: ", r.Partition, r.Topic, b.broker.NodeID), r.Problem)
				first[r.Topic] = withCopies(p, r, lostCopies(r, reports))
				hasLoss[r.Topic] = lost
			}
			counts[r.Topic]++
		}
	}
	topics := slices.Sorted(maps.Keys(first))
	shown := min(len(topics), troubledTopicsMax)
	for _, topic := range topics[:shown] {
		p := first[topic]
		if counts[topic] > 1 {
			p.What += fmt.Sprintf(" (%d replicas of the topic have a problem)", counts[topic])
		}
		h.report(CheckProblem, &Subject{Kind: "topic", Name: topic}, p)
	}
	if rest := topics[shown:]; len(rest) > 0 {
		h.report(CheckProblem, &Subject{Kind: "topic", Name: rest[0]}, Problem{
			What: fmt.Sprintf("tiered storage also fails for %s: %s", prose.Count(len(rest), "more topic"), prose.FirstNames(rest)),
			Do:   "moldau topic describe TOPIC shows the cause",
		})
	}
}

// warnOfUploads warns of the partitions whose disk use grows although nothing fails.
func (h *Health) warnOfUploads(led []wire.TieredReplica) {
	var held, behind []TroubledPartition
	for _, r := range led {
		p := TroubledPartition{Topic: r.Topic, Partition: r.Partition}
		switch {
		case r.Held:
			held = append(held, p)
		case r.State == wire.TieringActive && !r.Delayed && r.Problem == "" && r.WaitingBytes >= behindBytes && r.WaitingSegments >= behindSegments:
			behind = append(behind, p)
		}
	}
	if len(held) > 0 {
		h.warn(some(held, "uploaded segments that must stay on disk, because objects are lost or not yet checked after a claim of the bucket or for a move"),
			"after a claim, wait for the check; otherwise moldau topic describe TOPIC shows what is lost and the ways out")
	}
	if len(behind) > 0 {
		h.warn(some(behind, "more than "+prose.Bytes(behindBytes)+" waiting for upload"),
			"look for an open transaction with moldau txn ls; otherwise raise remote.log.manager.copy.max.bytes.per.second, or check the bandwidth to the bucket")
	}
}
