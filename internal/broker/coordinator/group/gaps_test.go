package group

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/control/metadata"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// gapRig is a shard with the group g, which reads partition 0 of the topic t.
type gapRig struct {
	t       *testing.T
	shard   *Shard
	now     time.Time
	topic   ids.TopicID
	written []timedRecord

	partitions int32                 // that the next load gives the topic
	epoch      ids.LeaderEpoch       // that it gives the partitions
	link       *metadata.LinkedTopic // that it gives the topic, or nil
}

type timedRecord struct {
	runtime.Record
	ms int64
}

func newGapRig(t *testing.T) *gapRig {
	r := &gapRig{t: t, now: testStart}
	r.load(topicOne)
	return r
}

// load replays what was written into a new shard, whose topic t has an id, or is absent for zero.
func (r *gapRig) load(topic ids.TopicID) {
	d := metadata.NewDelta(nil)
	if !topic.IsZero() {
		if err := d.Replay(&metadata.TopicRecord{Name: "t", TopicID: topic}); err != nil {
			r.t.Fatal(err)
		}
	}
	for number := range r.partitions {
		p := metadata.Partition{Replicas: []ids.NodeID{1}, ISR: []ids.NodeID{1}, Leader: 1, LeaderEpoch: r.epoch}
		if err := d.Replay(&metadata.PartitionRecord{TopicID: topic, PartitionID: number, Partition: p}); err != nil {
			r.t.Fatal(err)
		}
	}
	if r.link != nil {
		if err := d.Replay(&metadata.LinkedTopicRecord{TopicID: topic, Link: *r.link}); err != nil {
			r.t.Fatal(err)
		}
	}
	r.shard, r.topic = newOffsetShardWith(d.Apply(1, 1)), topic
	for _, rec := range r.written {
		r.replay(rec)
	}
	r.shard.Loaded(r.now)
}

func (r *gapRig) replay(rec timedRecord) {
	if err := r.shard.Replay(rec.Key, rec.Value, rec.ms); err != nil {
		r.t.Fatal(err)
	}
}

// write replays records, and lets two seconds pass.
func (r *gapRig) write(records []runtime.Record) {
	for _, rec := range records {
		r.written = append(r.written, timedRecord{rec, r.now.UnixMilli()})
		r.replay(r.written[len(r.written)-1])
	}
	r.now = r.now.Add(2 * time.Second)
}

func (r *gapRig) request(offset int64) *kmsg.OffsetCommitRequest {
	m := kmsg.NewPtrOffsetCommitRequest()
	m.Version, m.Group = 9, "g"
	m.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: r.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
	return m
}

func (r *gapRig) commit(offset int64) {
	_, records := r.shard.commitUnless(nil, r.request(offset), r.now)
	r.write(records)
}

func (r *gapRig) check(start, end int64, rejected ...wire.RejectedFetch) {
	log := LogRange{LogStart: wire.LogStart{TopicID: r.topic, Offset: start, Rejected: rejected}, End: end}
	logs := &LogRanges{Asked: r.now, Received: r.now, Ranges: map[ids.TopicPartition]LogRange{{Topic: "t"}: log}}
	r.write(r.shard.Handle(0, logs, r.now).Records)
}

func (r *gapRig) expect(what string, want ...wire.Gap) {
	r.t.Helper()
	var got []wire.Gap
	for _, gap := range r.shard.listGaps("g", func(string, string) bool { return true }, r.now) {
		gap.TimeMs = 0
		got = append(got, gap.Gap)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("%s: gaps %v, want %v", what, got, want)
	}
}

func deletedGap(from, to int64) wire.Gap {
	return wire.Gap{Reason: wire.GapDeleted, From: from, To: to}
}

func TestGapOutlivesCommitsAndTheCoordinator(t *testing.T) {
	r := newGapRig(t)
	r.commit(1)
	r.check(1, 13)
	r.expect("at the log start")
	r.check(5, 13)
	r.check(8, 13)
	r.expect("below the log start", deletedGap(1, 8))
	written := len(r.written)
	if r.check(8, 13); len(r.written) != written {
		t.Error("a gap was saved twice")
	}
	r.commit(13)
	r.load(topicOne)
	r.expect("after a commit and a load", deletedGap(1, 8))
	r.now = r.now.Add(gapLifetime)
	r.expect("three days later")
}

func TestGapThatWasPassedBetweenChecks(t *testing.T) {
	for _, c := range []struct {
		name  string
		ageMs int64
		want  []wire.Gap
	}{
		{"rejected before the commit", 3000, []wire.Gap{deletedGap(3, 8)}},
		{"another consumer, after the commit", 1000, nil},
		{"another consumer, before the group began", 5000, nil},
	} {
		r := newGapRig(t)
		r.commit(1)
		r.commit(13)
		r.check(8, 13, wire.RejectedFetch{Offset: 3, Start: 8, End: 13, AgeMs: c.ageMs})
		r.expect(c.name, c.want...)
	}
}

func TestRecordsReadBeforeTheirDeletionAreNoGap(t *testing.T) {
	r := newGapRig(t)
	r.commit(1)
	putGroup(r.shard, "g", testGroup{protocol: "consumer", member: "m", stable: true, topics: []string{"t"}})
	r.check(8, 13)
	r.commit(10)
	r.check(10, 13)
	r.expect("a member that was about to commit")
	r.check(12, 13)
	r.now = r.now.Add(commitPatience)
	r.check(12, 13)
	r.expect("a member that is stuck", deletedGap(10, 12))
}

func TestGapBeyondTheEnd(t *testing.T) {
	r := newGapRig(t)
	asked := r.now
	r.commit(20)
	stale := &LogRanges{Asked: asked, Received: r.now, Ranges: map[ids.TopicPartition]LogRange{{Topic: "t"}: {End: 13}}}
	r.write(r.shard.Handle(0, stale, r.now).Records)
	r.expect("a commit that is newer than the range")
	r.check(0, 13)
	r.check(0, 17)
	r.check(0, 30)
	r.expect("the log has grown again", wire.Gap{Reason: wire.GapBeyondEnd, From: 13, To: 20})
}

func TestGapAfterExpiry(t *testing.T) {
	for offset, want := range map[int64][]wire.Gap{3: nil, 5: nil, 9: {{Reason: wire.GapExpired, From: 5, To: 9}}} {
		r := newGapRig(t)
		r.commit(5)
		r.shard.expireOffsets(r.now)
		r.now = r.now.Add(testRetention)
		r.write(r.shard.expireOffsets(r.now))
		r.load(topicOne)
		r.commit(offset)
		r.expect("the group is back", want...)
	}
}

func TestSavingAGapCancelsNoTransaction(t *testing.T) {
	r := newGapRig(t)
	r.commit(1)
	_, records := r.shard.commitUnless(nil, r.request(13), r.now)
	if err := r.shard.ReplayPending(7, records[0].Key, records[0].Value); err != nil {
		t.Fatal(err)
	}
	r.check(8, 13)
	r.shard.ReplayMarker(7, true)
	r.check(8, 13)
	if c := r.shard.offsets.get("g", "t", 0); c.offset != 13 {
		t.Errorf("offset %d is committed, want 13", c.offset)
	}
	r.expect("after the transaction", deletedGap(1, 8))
}

// The coordinator is not loaded while the topic is deleted, so it writes no tombstones.
func TestOffsetsDoNotApplyToAnotherTopicOfTheName(t *testing.T) {
	for _, retentionMs := range []int64{commitDefaultRetention, time.Hour.Milliseconds()} {
		r := newGapRig(t)
		m := r.request(5)
		m.Version, m.RetentionTimeMillis = commitRetentionFirst, retentionMs
		_, records := r.shard.commitUnless(nil, m, r.now)
		r.write(records)
		r.check(8, 13)
		for topic, want := range map[ids.TopicID]int64{topicOne: 5, topicTwo: noOffset, {}: noOffset} {
			r.load(topic)
			resp := r.shard.offsetFetch(askFor(fetchOf(9, "g"), "t", ids.TopicID{}, 0))
			if got := resp.Groups[0].Topics[0].Partitions[0].Offset; got != want {
				t.Errorf("retention %d, topic %v: offset %d, want %d", retentionMs, topic, got, want)
			}
		}
		r.load(topicOne)
		r.expect("the same topic", deletedGap(5, 8))
		r.load(topicTwo)
		r.commit(0)
		r.expect("another topic")
	}
}

func (r *gapRig) checkLog(partition int32, end int64, log wire.LogStart) {
	log.TopicID = r.topic
	ranges := map[ids.TopicPartition]LogRange{{Topic: "t", Partition: partition}: {LogStart: log, End: end}}
	r.write(r.shard.Handle(0, &LogRanges{Asked: r.now, Received: r.now, Ranges: ranges}, r.now).Records)
}

func TestGapInALogThatHasRegrown(t *testing.T) {
	for _, c := range []struct {
		name     string
		takeover wire.Takeover
		want     []wire.Gap
	}{
		{"a shorter log", wire.Takeover{End: 10, AgeMs: 3000}, []wire.Gap{{Reason: wire.GapBeyondEnd, From: 10, To: 20}}},
		{"a clean election", wire.Takeover{End: 20, AgeMs: 3000}, nil},
		{"before the group began", wire.Takeover{End: 10, AgeMs: 5000}, nil},
	} {
		r := newGapRig(t)
		r.commit(20)
		r.load(topicOne)
		r.commit(30)
		r.checkLog(0, 30, wire.LogStart{Takeovers: []wire.Takeover{c.takeover}})
		r.expect(c.name, c.want...)
	}
}

func TestGapPastTheEndOfTheCommittedEpoch(t *testing.T) {
	lost := []wire.Gap{{Reason: wire.GapBeyondEnd, From: 10, To: 20}}
	epochs := []wire.EpochEnd{{Epoch: 5, End: ids.NoOffset}, {Epoch: 3, End: 20}, {Epoch: 1, End: 10}}
	for _, c := range []struct {
		name      string
		committed int32
		known     ids.LeaderEpoch // to the coordinator, at the commit
		want      []wire.Gap
	}{
		{"a lost end", 1, 1, lost},
		{"an epoch without records", 1, 2, lost},
		{"older than all that are listed", 0, 0, lost},
		{"a clean election", 3, 3, nil},
		{"the current epoch", 5, 5, nil},
		{"a client that does not update its epoch", 0, 3, nil},
		{"a coordinator that lags", 3, 1, nil},
		{"a client without epochs", -1, 1, nil},
	} {
		r := newGapRig(t)
		r.partitions, r.epoch = 1, c.known
		r.load(topicOne)
		m := r.request(20)
		m.Topics[0].Partitions[0].LeaderEpoch = c.committed
		_, records := r.shard.commitUnless(nil, m, r.now)
		r.write(records)
		r.epoch = 5
		r.load(topicOne)
		r.commit(30)
		r.checkLog(0, 30, wire.LogStart{Epochs: epochs})
		r.expect(c.name, c.want...)
	}
}

func (r *gapRig) commitIn(partition int32, offset int64) {
	m := r.request(offset)
	m.Topics[0].Partitions[0].Partition = partition
	_, records := r.shard.commitUnless(nil, m, r.now)
	r.write(records)
}

// begin has a client ask for the offset of a partition, in a group whose member has the empty client id.
func (r *gapRig) begin(clientID string, partition int32) {
	putGroup(r.shard, "g", testGroup{protocol: "consumer", member: "m", stable: true, topics: []string{"t"}})
	r.shard.Handle(0, &Request{ClientID: clientID, Message: askFor(fetchOf(8, "g"), "t", ids.TopicID{}, partition)}, r.now)
	r.write(nil)
}

func (r *gapRig) expectUnstarted(want ...int32) {
	r.t.Helper()
	var got []int32
	for _, tp := range r.shard.unstarted("g") {
		got = append(got, tp.Partition)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("unstarted partitions %v, want %v", got, want)
	}
}

func TestSkippedStartOfAnAddedPartition(t *testing.T) {
	own, other := wire.ReaderID("", ""), wire.ReaderID("other", "")
	end := func(reader uint64) wire.ReaderStart { return wire.ReaderStart{Reader: reader, Offset: 5, AgeMs: 1000} }
	first := func(reader uint64) wire.ReaderStart { return wire.ReaderStart{Reader: reader, AgeMs: 1000} }
	skipped := []wire.Gap{{Reason: wire.GapSkipped, From: 0, To: 5}}
	for _, c := range []struct {
		name      string
		client    string
		partition int32
		readers   []wire.ReaderStart
		want      []wire.Gap
	}{
		{"at the end", "", 2, []wire.ReaderStart{end(own)}, skipped},
		{"another client reads them", "", 2, []wire.ReaderStart{end(own), first(other)}, skipped},
		{"they were read earlier", "", 2, []wire.ReaderStart{{Reader: own, AgeMs: 3000}, end(own)}, skipped},
		{"it reads them", "", 2, []wire.ReaderStart{end(own), first(own)}, nil},
		{"a monitor", "other", 2, []wire.ReaderStart{end(other)}, nil},
		{"a partition that is older than the group", "", 1, []wire.ReaderStart{end(own)}, nil},
	} {
		r := newGapRig(t)
		r.partitions = 2
		r.load(topicOne)
		r.commit(1)
		r.expectUnstarted()
		r.partitions = 3
		r.load(topicOne)
		r.commit(2)
		r.expectUnstarted(2)
		r.begin(c.client, c.partition)
		r.checkLog(c.partition, 5, wire.LogStart{Readers: c.readers})
		r.commitIn(c.partition, 6)
		r.checkLog(c.partition, 6, wire.LogStart{})
		r.expect(c.name, c.want...)
	}
}

func TestSkippedStartOfARecreatedTopic(t *testing.T) {
	for _, tombstone := range []bool{false, true} {
		r := newGapRig(t)
		r.partitions = 2
		r.load(topicOne)
		r.commit(5)
		if tombstone {
			r.write(r.shard.topicsDeleted(&TopicsDeleted{Topics: []DeletedTopic{{Name: "t", ID: topicOne}}}))
		}
		r.load(topicTwo)
		r.expectUnstarted(0, 1)
		r.begin("", 0)
		r.commit(9)
		r.checkLog(0, 9, wire.LogStart{Readers: []wire.ReaderStart{{Reader: wire.ReaderID("", ""), Offset: 8, AgeMs: 3000}}})
		r.load(topicTwo)
		r.expect("the new topic", wire.Gap{Reason: wire.GapSkipped, From: 0, To: 8})
		r.expectUnstarted(1)
	}
}
