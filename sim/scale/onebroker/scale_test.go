package onebroker

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/sim/scale"
)

var large = flag.Bool("large", false, "simulate up to 200 brokers, a million partitions and 100,000 groups")

// A run measures a cluster of one size.
type run struct {
	*cluster
	report  *scale.Report
	members []member
}

// atEachSize runs a scenario on clusters whose broker has not started yet.
func atEachSize(t *testing.T, scenario func(*run)) {
	layouts := []layout{{brokers: 6, topics: 30}}
	if *large {
		layouts = []layout{{brokers: 20, topics: 10_000}, {brokers: 60, topics: 30_000}, {brokers: 200, topics: 100_000}}
	}
	var report scale.Report
	for _, l := range layouts {
		t.Run(fmt.Sprint(l.brokers, "brokers"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { scenario(&run{cluster: newCluster(t, l), report: &report}) })
		})
	}
	t.Log(&report)
}

func (r *run) add(row string, value any) {
	r.report.Add(row, fmt.Sprintf("%d brokers, %d partitions", r.brokers, r.partitions()), value)
}

// measure adds the mean cost of a step, with all that the broker does at once because of it.
func (r *run) measure(row string, times int, step func(i int)) {
	r.add(row, scale.Measure(func() {
		for i := range times {
			step(i)
			synctest.Wait()
		}
	}).Per(times))
}

// changeFor lets time pass, with ten changes a second in the ISR of other brokers' partitions.
func (r *run) changeFor(d time.Duration) {
	const pause = 100 * time.Millisecond
	for range d / pause {
		r.controller.commit(isrChange(1, r.replicas(1)))
		time.Sleep(pause)
	}
}

func TestPartitions(t *testing.T) {
	atEachSize(t, func(r *run) {
		before := scale.Heap()
		r.measure("start", 1, func(int) { r.startBroker() })
		time.Sleep(10 * time.Second)
		r.add("heap", scale.Heap()-before)
		r.measure("an idle second", 60, func(int) { time.Sleep(time.Second) })
		r.measure("a second with 10 ISR changes", 10, func(int) { r.changeFor(time.Second) })
		r.measureRequests()
		r.measureChanges()
	})
}

func (r *run) measureRequests() {
	one := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(topicName(0))}}}
	r.measure("Metadata of a topic", 100, func(int) { r.send(one) })
	all := &kmsg.MetadataRequest{Version: 12}
	if resp := ask[*kmsg.MetadataResponse](r.cluster, all); len(resp.Topics) != r.topics+1 || len(resp.Brokers) != r.brokers {
		r.t.Errorf("Metadata has %d topics and %d brokers", len(resp.Topics), len(resp.Brokers))
	}
	r.add("size of Metadata of all topics", scale.Bytes(len(r.response)))
	r.measure("Metadata of all topics", 1, func(int) { r.send(all) })
	r.measure("the same, for each of 20 in a row", 20, func(int) { r.send(all) })
	r.measure("a scrape", 3, func(int) { r.scrape("moldau_replicas %d", 3*r.partitions()/r.brokers+offsetsPartitions) })
}

func (r *run) measureChanges() {
	r.measure("an ISR change", 1000, func(int) { r.controller.commit(isrChange(0, r.replicas(0))) })
	var throttles []metadata.Record
	for node := range r.brokers {
		resource := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: fmt.Sprint(node)}
		throttles = append(throttles, &metadata.ConfigRecord{Resource: resource, Name: "leader.replication.throttled.rate", Value: new("50000000")})
	}
	r.measure("a throttle on every broker", 1, func(int) { r.controller.commit(throttles...) })

	failure, led := r.failure(self+1), r.partitions()/r.brokers+offsetsPartitions
	for _, record := range failure[1:] {
		if record.(*metadata.PartitionChangeRecord).Leader == self {
			led++
		}
	}
	r.measure("another broker fails", 1, func(int) { r.controller.commit(failure...) })
	r.scrape("moldau_led_partitions %d", led)
}

// There are as many groups as topics, all with this one coordinator.
func TestGroups(t *testing.T) {
	atEachSize(t, func(r *run) {
		r.startBroker()
		time.Sleep(3 * time.Minute) // the history takes finer steps at first
		r.members = make([]member, r.topics)
		for i := range r.members {
			r.members[i].number = i
		}
		r.add("groups", len(r.members))
		before := scale.Heap()
		r.measure("all join", 1, func(int) {
			r.all(r.join)
			time.Sleep(2 * time.Second)
		})
		r.all(r.beat)
		r.measure("all commit", 1, func(int) { r.all(r.commit) })
		r.add("heap, with their log", scale.Heap()-before)
		r.measureStableGroups()
		r.measureLoad()
		r.all(r.leave)
		r.measure("130 s in which all expire", 1, func(int) { time.Sleep(130 * time.Second) })
		r.expectGroups(0)
	})
}

func (r *run) all(act func(*member)) {
	for i := range r.members {
		act(&r.members[i])
	}
}

func (r *run) measureStableGroups() {
	r.measure("an idle second", 60, func(int) { time.Sleep(time.Second) })
	r.measureHeartbeats("all send a heartbeat")
	r.controller.commit(isrChange(1, r.replicas(1)))
	r.measureHeartbeats("the same after an ISR change")
	r.controller.commit(r.creation(r.topics)...)
	r.measure("a topic is deleted", 1, func(int) { r.controller.commit(&metadata.RemoveTopicRecord{TopicID: topicID(r.topics)}) })
	r.controller.commit(&metadata.TopicRecord{Name: "new", TopicID: topicID(r.topics + 1)}, newPartition(topicID(r.topics+1), 0, r.replicas(1)))
	r.measureHeartbeats("heartbeats after a new topic")
	r.measure("ListGroups", 1, func(int) { r.expectGroups(len(r.members)) })
	r.measure("a scrape", 2, func(int) { r.scrape("moldau_group_lag_stale_offsets 0") })
}

// measureHeartbeats includes the matching of regexes, which is spread over time and has a pause of 10 s.
func (r *run) measureHeartbeats(row string) {
	time.Sleep(11 * time.Second)
	r.measure(row, 1, func(int) {
		r.all(r.beat)
		time.Sleep(500 * time.Millisecond)
	})
}

func (r *run) measureLoad() {
	var elections []metadata.Record
	for number := range int32(offsetsPartitions) {
		elections = append(elections, &metadata.PartitionChangeRecord{TopicID: offsetsTopicID, PartitionID: number, Leader: self})
	}
	r.measure("all are loaded after an election", 1, func(int) { r.controller.commit(elections...) })
	r.expectGroups(len(r.members))
}
