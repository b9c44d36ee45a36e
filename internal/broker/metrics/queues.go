package metrics

import (
	"context"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/broker/queue"
	"github.com/moldau/moldau/internal/kafka/wire"
)

var (
	ofQueues = &section{title: "Queues", intro: "From every broker, for the partitions that it leads: summed over all share groups, and with the label `group` " +
		"for each that has read there in the last day. The lag is from the broker that coordinates the group."}

	queueDelivered    = ofQueues.counter("queue_delivered_records_total", "Records that members have acquired; each attempt counts.")
	queueAcknowledged = ofQueues.counter("queue_deliveries_ended_total", "Deliveries by their outcome: accepted, released (also by a member that left), rejected, or expired.", "outcome").
				inKafka("ShareGroupMetrics RecordAcknowledgementsPerSec")
	queueExhausted    = ofQueues.counter("queue_exhausted_records_total", "Records that reached the delivery count limit.")
	queueDeadLettered = ofQueues.counter("queue_dead_lettered_records_total", "Records that were written to a dead-letter topic.")
	queueRecords      = ofQueues.gauge("queue_records", "Records that are acquired, waiting (for a delay, a backoff or their key), or awaiting_dead_letter.", "state")
	queueSessions     = ofQueues.gauge("queue_sessions", "Members of share groups that fetch from this broker.").
				inKafka("ShareSessionCache ShareSessionsCount")

	queueGroupDelivered    = ofQueues.counter("queue_group_delivered_records_total", "`moldau_queue_delivered_records_total` of one group.", "group")
	queueGroupAcknowledged = ofQueues.counter("queue_group_deliveries_ended_total", "`moldau_queue_deliveries_ended_total` of one group.", "group", "outcome")
	queueGroupExhausted    = ofQueues.counter("queue_group_exhausted_records_total", "`moldau_queue_exhausted_records_total` of one group.", "group")
	queueGroupDeadLettered = ofQueues.counter("queue_group_dead_lettered_records_total", "`moldau_queue_dead_lettered_records_total` of one group.", "group")
	queueGroupRecords      = ofQueues.gauge("queue_group_records", "`moldau_queue_records` of one group.", "group", "state")

	queueMissed = ofQueues.counter("queue_missed_records_total",
		"Records that were [not delivered as promised](../use/queues.md#missed-records): deleted, given_up, circular, truncated or undelayed.", "group", "cause")
	queueStalled = ofQueues.gauge("queue_stalled_partitions",
		"Partitions that [hold back records](../use/queues.md#stalls), by what they wait for: dead_letters, delays, keys or transaction.", "group", "cause")
	queueLag = ofQueues.gauge("queue_lag_records", "The offsets that a share group has not finished. Absent while that of any partition is unknown.", "group")
)

func collectQueues(s *samples, b Broker, seriesMax int) {
	collectShards(s, "share", b.Shares.Inspect(func(runtime.Shard) {}))
	total, groups, sessions := b.Queues.Summary()
	s.add(queueSessions, float64(sessions))
	for _, v := range queueValues(total) {
		if v.ofAll != nil {
			s.add(v.ofAll, v.value, v.labels...)
		}
	}
	rows := make(map[*metric][]row)
	for name, summary := range groups {
		for _, v := range queueValues(summary) {
			rows[v.ofGroup] = append(rows[v.ofGroup], row{labels: append([]string{label(name)}, v.labels...), values: []float64{v.value}})
		}
	}
	for m, all := range rows {
		s.addRows(all, seriesMax, m)
	}
	s.addRows(queueLags(b), seriesMax, queueLag)
}

// queueValue is one number of a summary, with its labels other than the group.
type queueValue struct {
	ofAll, ofGroup *metric // ofAll may be nil
	value          float64
	labels         []string
}

func queueValues(q queue.Summary) (all []queueValue) {
	add := func(ofAll, ofGroup *metric, value int64, labels ...string) {
		all = append(all, queueValue{ofAll: ofAll, ofGroup: ofGroup, value: float64(value), labels: labels})
	}
	add(queueDelivered, queueGroupDelivered, q.Delivered)
	add(queueAcknowledged, queueGroupAcknowledged, q.Accepted, "accepted")
	add(queueAcknowledged, queueGroupAcknowledged, q.Released, "released")
	add(queueAcknowledged, queueGroupAcknowledged, q.Rejected, "rejected")
	add(queueAcknowledged, queueGroupAcknowledged, q.Expired, "expired")
	add(queueExhausted, queueGroupExhausted, q.Exhausted)
	add(queueDeadLettered, queueGroupDeadLettered, q.DeadLettered)
	add(queueRecords, queueGroupRecords, int64(q.Acquired), "acquired")
	add(queueRecords, queueGroupRecords, int64(q.Waiting), "waiting")
	add(queueRecords, queueGroupRecords, int64(q.Dead), "awaiting_dead_letter")
	for cause := range wire.IncidentCauses {
		if cause != wire.IncidentForgotten { // the share coordinator's, which leaders do not count
			add(nil, queueMissed, q.Missed[cause], cause.String())
		}
	}
	for cause := wire.WaitNone + 1; cause < wire.WaitCauses; cause++ {
		add(nil, queueStalled, int64(q.Stalled[cause]), cause.String())
	}
	return all
}

// queueLags measures the share groups that a broker coordinates.
func queueLags(b Broker) []row {
	var names []string
	b.Groups.Inspect(func(shard runtime.Shard) { names = shard.(*group.Shard).AppendShareGroups(names) })
	if !b.Lease() { // another broker may coordinate them by now, and export them
		return nil
	}
	rows := make([]row, len(names))
	for i, q := range measureQueues(context.Background(), b, names) {
		rows[i] = row{labels: []string{label(names[i])}, values: []float64{q.records}}
	}
	return rows
}

// queueParallelism is how many queues are measured at once.
const queueParallelism = 8

// measuredQueue is the lag of a share group in its topics; NaN if it is unknown.
type measuredQueue struct {
	records float64
	topics  []string
}

func measureQueues(ctx context.Context, b Broker, names []string) []measuredQueue {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	lags := make([]measuredQueue, len(names))
	var asking errgroup.Group
	asking.SetLimit(queueParallelism)
	for i, name := range names {
		lags[i].records = math.NaN()
		asking.Go(func() error {
			if records, topics, known := b.QueueLag(ctx, name); known {
				lags[i] = measuredQueue{records: float64(records), topics: topics}
			}
			return nil
		})
	}
	_ = asking.Wait() // none returns an error
	return lags
}
