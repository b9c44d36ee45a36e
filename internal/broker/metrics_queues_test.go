package broker

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/moldau/moldau/internal/client/admin"
	"github.com/moldau/moldau/internal/storage/vfs"
	"github.com/moldau/moldau/test/harness/virtual"
)

// startStuckQueue returns a node whose queue q has accepted one record, and has rejected one for a
// dead-letter topic that does not exist. The queue's worker runs until the test ends.
func startStuckQueue(t *testing.T) *Broker {
	b := startSingle(t, vfs.NewMem())
	cl := clientOf(t, b, kgo.DefaultProduceTopic("t"))
	defer cl.Close()
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	configs := map[string]*string{"share.auto.offset.reset": new("earliest"), admin.DeadLetterTopicConfig: new("dead")}
	if err := admin.AlterConfigs(t.Context(), cl, admin.Resource{Kind: admin.GroupResource, Name: "q"}, configs, false); err != nil {
		t.Fatal(err)
	}
	if err := cl.ProduceSync(t.Context(), kgo.StringRecord("good"), kgo.StringRecord("bad")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	worker := clientOf(t, b, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.FetchMaxWait(100*time.Millisecond))
	t.Cleanup(worker.Close)
	for n := 0; n < 2; {
		fetches := worker.PollFetches(t.Context())
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			r.Ack([]kgo.AckStatus{kgo.AckAccept, kgo.AckReject}[r.Offset])
			n++
		}
	}
	awaitSum(t, series{
		"moldau_queue_delivered_records_total": 2, "moldau_queue_sessions": 1, `moldau_queue_records{state="awaiting_dead_letter"}`: 1,
		`moldau_queue_deliveries_ended_total{outcome="accepted"}`: 1, `moldau_queue_deliveries_ended_total{outcome="rejected"}`: 1,
		`moldau_group_members{group="q"}`: 1, `moldau_groups{state="Stable"}`: 1, `moldau_collector_up{collector="queues"}`: 1,
		`moldau_queue_group_delivered_records_total{group="q"}`: 2, `moldau_queue_lag_records{group="q"}`: 1,
		`moldau_queue_stalled_partitions{cause="dead_letters",group="q"}`: 1, `moldau_queue_missed_records_total{cause="given_up",group="q"}`: 0,
	}, b)
	return b
}

// A rejected record shows as stuck until its dead-letter topic exists.
func TestQueueMetrics(t *testing.T) {
	virtual.Parallel(t, func(t *testing.T) {
		b := startStuckQueue(t)
		cl := clientOf(t, b)
		defer cl.Close()
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "dead"); err != nil {
			t.Fatal(err)
		}
		awaitSum(t, series{"moldau_queue_dead_lettered_records_total": 1, `moldau_queue_records{state="awaiting_dead_letter"}`: 0}, b)
	})
}
