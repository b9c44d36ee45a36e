package metrics

import (
	"context"
	"fmt"
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// manyGroups returns a sampler, and groups that are each at offset 4 of 10 in their own partitions.
// The queue "known" is behind by 7.
func manyGroups(t testing.TB, groups, partitions int) (*lagSampler, []group.Summary) {
	d, one := metadata.NewDelta(nil), []ids.NodeID{1}
	all := make([]group.Summary, groups)
	for i := range all {
		name, id := fmt.Sprint("t", i), ids.NewUUID()
		all[i].Name = name
		records := []metadata.Record{&metadata.TopicRecord{Name: name, TopicID: id}}
		for p := range int32(partitions) {
			all[i].Commits = append(all[i].Commits, group.Commit{Topic: name, Partition: p, Offset: 4})
			records = append(records, &metadata.PartitionRecord{TopicID: id, PartitionID: p,
				Partition: metadata.Partition{Replicas: one, ISR: one, Leader: 1, Directories: []ids.DirectoryID{{}}}})
		}
		for _, r := range records {
			if err := d.Replay(r); err != nil {
				t.Fatal(err)
			}
		}
	}
	img := d.Apply(1, 1)
	return &lagSampler{history: NewHistory(), broker: Broker{
		Image: func() *metadata.Image { return img }, ListOffsets: allEndAtTen,
		QueueLag: func(_ context.Context, name string) (int64, []string, bool) {
			return 7, []string{"jobs"}, name == "known"
		},
	}}, all
}

func allEndAtTen(_ context.Context, _ ids.NodeID, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	resp := new(kmsg.ListOffsetsResponse)
	for _, t := range req.Topics {
		topic := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			p := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition, Offset: 10}
			wire.SetRecordTimes(&p.UnknownTags, make([]int64, len(wire.RecordTimes(&asked.UnknownTags))))
			topic.Partitions = append(topic.Partitions, p)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil
}

func TestTotalLagIsUnknownIfAnyIs(t *testing.T) {
	s, all := manyGroups(t, 2, 3)
	all = append(all, group.Summary{Name: "known", Queue: true})
	if lags := s.measure(t.Context(), all); lags.total.records != 2*3*6+7 || len(lags.groups) != 3 || s.skip != 0 {
		t.Errorf("lags: %+v; %d steps are skipped", lags, s.skip)
	}
	all = append(all, group.Summary{Name: "unknown", Queue: true})
	if lags := s.measure(t.Context(), all); !math.IsNaN(float64(lags.total.records)) || len(lags.groups) != 3 {
		t.Errorf("with an unknown one: %+v", lags)
	}
}

func TestManyGroupsAreMeasuredLessOften(t *testing.T) {
	s, all := manyGroups(t, 500, 10)
	first := s.measure(t.Context(), all)
	if s.skip != 2 || countEnds(s.timed) != 10*busiestMax || len(first.groups) != busiestMax || !(first.groups[0].seconds > 0) {
		t.Fatalf("%d steps are skipped; %d partitions and %d groups are kept", s.skip, countEnds(s.timed), len(first.groups))
	}
	if next := s.sample(t.Context()); next.total != first.total || s.skip != 1 {
		t.Errorf("the next step has %+v, not %+v", next.total, first.total)
	}
}

func BenchmarkHistoryLag(b *testing.B) {
	s, all := manyGroups(b, 1000, 10)
	for b.Loop() {
		s.measure(b.Context(), all)
	}
}

func TestLagIsWithheldIfItCountsAHiddenTopic(t *testing.T) {
	s, all := manyGroups(t, 2, 1)
	open, secret := all[0].Commits[0], all[1].Commits[0]
	for step, commits := range [][]group.Commit{{open, secret}, {open}} {
		lags := s.measure(t.Context(), []group.Summary{
			{Name: "once both", Commits: commits}, {Name: "open", Commits: []group.Commit{open}}, {Name: "known", Queue: true},
		})
		s.history.add(frame{endMs: int64(step), groupLags: lags}, historyStep)
	}
	for name, want := range map[string]bool{"once both": false, "open": true, "known": false} {
		if shown := s.history.OfGroup(name, func(topic string) bool { return topic == open.Topic }) != nil; shown != want {
			t.Errorf("%s: shown is %v", name, shown)
		}
		if h := s.history.OfGroup(name, func(string) bool { return true }); h == nil || !(h.Points[1].Lag > 0) {
			t.Errorf("%s, with all rights: %+v", name, h)
		}
	}
}

func countEnds(e logEnds) (n int) {
	for _, t := range e {
		for _, end := range t.ends {
			if end != nil {
				n++
			}
		}
	}
	return n
}
