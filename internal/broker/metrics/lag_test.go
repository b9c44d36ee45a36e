package metrics

import (
	"context"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/coordinator/group"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// fakeLeader leads partition 0 of topic t, whose records have timestamps of 0.
type fakeLeader struct {
	image  *metadata.Image
	silent bool
	old    bool    // it does not know the tagged field
	asked  []int64 // by the latest request
}

func (l *fakeLeader) createTopic(t *testing.T) {
	id, d := ids.NewUUID(), metadata.NewDelta(nil)
	one := []ids.NodeID{1}
	for _, rec := range []metadata.Record{
		&metadata.TopicRecord{Name: "t", TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Partition: metadata.Partition{Replicas: one, ISR: one, Leader: 1, Directories: []ids.DirectoryID{{}}}},
	} {
		if err := d.Replay(rec); err != nil {
			t.Fatal(err)
		}
	}
	l.image = d.Apply(1, 1)
}

func (l *fakeLeader) listOffsets(ctx context.Context, _ ids.NodeID, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if l.silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	l.asked = wire.RecordTimes(&req.Topics[0].Partitions[0].UnknownTags)
	p := kmsg.ListOffsetsResponseTopicPartition{Offset: 10}
	if !l.old {
		wire.SetRecordTimes(&p.UnknownTags, make([]int64, len(l.asked)))
	}
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}}}}, nil
}

func TestLagKeepsWhatItHasLearned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeader{old: true}
		l.createTopic(t)
		b := Broker{Image: func() *metadata.Image { return l.image }, ListOffsets: l.listOffsets}
		commit := []group.Commit{{Topic: "t", Offset: 4}}
		var ends logEnds
		step := func(what string, wantRecords, wantSeconds float64, wantFresh bool, wantAsked ...int64) {
			t.Helper()
			l.asked = nil
			ends = measure(t.Context(), b, []group.Summary{{Commits: commit}, {Commits: commit}}, ends)
			records, seconds, fresh := ends.lag(commit[0], time.UnixMilli(5000))
			same := func(a, b float64) bool { return a == b || math.IsNaN(a) && math.IsNaN(b) }
			if !same(records, wantRecords) || !same(seconds, wantSeconds) || fresh != wantFresh || !slices.Equal(l.asked, wantAsked) {
				t.Errorf("%s: %v records, %v s, fresh %v, asked for %v", what, records, seconds, fresh, l.asked)
			}
		}
		step("a leader of an older version", 6, math.NaN(), false, 4)
		l.old = false
		step("two groups at one offset", 6, 5, true, 4)
		step("the groups have not moved", 6, 5, true)
		time.Sleep(timestampLifetime)
		step("the record may have been deleted", 6, 5, true, 4)
		l.silent = true
		step("the leader is silent", 6, 5, false)
		l.createTopic(t)
		step("another topic has the name", math.NaN(), math.NaN(), false)
	})
}
