package metrics

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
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

// Each partition ends at 100 plus its number, and the record at an offset is from that second.
func TestLagOfManyGroupsEqualsThatOfEach(t *testing.T) {
	const topics, partitions, leaders = 3, 7, 3
	d := metadata.NewDelta(nil)
	for topic := range topics {
		id := ids.NewUUID()
		err := d.Replay(&metadata.TopicRecord{Name: fmt.Sprint(topic), TopicID: id})
		for number := range int32(partitions) {
			err = errors.Join(err, d.Replay(&metadata.PartitionRecord{TopicID: id, PartitionID: number, Partition: metadata.Partition{Leader: ids.NodeID(number % leaders)}}))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	img, r := d.Apply(1, 1), rand.New(rand.NewPCG(1, 2))
	b := Broker{Image: func() *metadata.Image { return img }, ListOffsets: listNumberedOffsets}
	var ends logEnds
	for range 50 {
		commits := make([]group.Commit, 60)
		for i := range commits {
			commits[i] = group.Commit{Topic: fmt.Sprint(r.IntN(topics)), Partition: r.Int32N(partitions), Offset: ids.Offset(r.IntN(5))}
		}
		ends = measure(t.Context(), b, []group.Summary{{Commits: commits}}, ends)
		for _, c := range commits {
			records, seconds, fresh := ends.lag(c, time.Unix(10, 0))
			if records != float64(100+c.Partition)-float64(c.Offset) || seconds != float64(10-c.Offset) || !fresh {
				t.Fatalf("%+v: %v records, %v s, fresh %t", c, records, seconds, fresh)
			}
		}
	}
}

func listNumberedOffsets(_ context.Context, _ ids.NodeID, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	resp := new(kmsg.ListOffsetsResponse)
	for _, t := range req.Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			p := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition, Offset: 100 + int64(asked.Partition)}
			times := wire.RecordTimes(&asked.UnknownTags)
			for i := range times {
				times[i] *= 1000
			}
			wire.SetRecordTimes(&p.UnknownTags, times)
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp, nil
}
