package partition

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
	"github.com/moldau/moldau/internal/storage/log"
	"github.com/moldau/moldau/internal/storage/segment"
)

const other = self + 1

// pair is a state of two replicas that are both in sync.
func pair(leader ids.NodeID, epoch ids.LeaderEpoch) State {
	both := []ids.NodeID{self, other}
	return State{Leader: leader, LeaderEpoch: epoch, PartitionEpoch: int32(epoch), Replicas: both, ISR: both}
}

func (f *fixture) fetch(from ids.Offset, epoch, last ids.LeaderEpoch) (FetchResult, error) {
	return f.ReadAsFollower(&FollowerRead{Node: other, BrokerEpoch: 1, From: from, CurrentEpoch: epoch, LastFetchedEpoch: last, MaxBytes: 1 << 20, AtLeastOne: true})
}

// mustFetch returns how many bytes of records a fetch gets.
func (f *fixture) mustFetch(t *testing.T, from ids.Offset, epoch, last ids.LeaderEpoch) (FetchResult, int) {
	t.Helper()
	res, err := f.fetch(from, epoch, last)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Slice.Release()
	return res, res.Slice.Len()
}

func TestReadAsFollower(t *testing.T) {
	f := newFixture(t, DurabilityAuto)
	f.SetState(pair(self, 1))
	end := f.put(t)
	f.put(t)
	w := f.wait(end)
	if res, n := f.mustFetch(t, 0, 1, -1); n == 0 || res.HighWatermark != 0 || w.ended() {
		t.Fatalf("%d bytes, high watermark %d, acknowledged %v", n, res.HighWatermark, w.ended())
	}
	if res, n := f.mustFetch(t, 1, 1, 1); n == 0 || res.HighWatermark != 1 || !w.ended() || w.err != nil {
		t.Fatalf("%d bytes, high watermark %d, acknowledged %v", n, res.HighWatermark, w.ended())
	}
	if res, n := f.mustFetch(t, 2, 1, 0); n != 0 || res.Diverging == nil || *res.Diverging != (DivergingEpoch{0, 0}) || f.Log().HighWatermark() != 1 {
		t.Fatalf("%+v, and the high watermark is %d", res, f.Log().HighWatermark())
	}
	for _, tc := range []struct {
		from  ids.Offset
		epoch ids.LeaderEpoch
		want  *kerr.Error
	}{{3, 1, kerr.OffsetOutOfRange}, {0, 0, kerr.FencedLeaderEpoch}, {0, 2, kerr.UnknownLeaderEpoch}} {
		if _, err := f.fetch(tc.from, tc.epoch, -1); !errors.Is(err, tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
	f.SetState(pair(other, 2))
	if _, err := f.fetch(0, 2, -1); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("%v", err)
	}
}

// TestWriteThatHangs: who goes from partition to partition does not wait for the one whose disk takes its time.
func TestWriteThatHangs(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetState(pair(self, 1))
	b := record.NewBuilder()
	b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = 1, 0, 0, true // which stays open, and moves nothing when it is replicated
	if _, err := f.AppendAsLeader(b.Append(1, nil, []byte("x")).MustBuild(), 1); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		do   func() error
	}{
		{"a follower's fetch", func() error {
			res, err := f.fetch(1, 1, 1)
			res.Slice.Release()
			return err
		}},
		{"a look at the in-sync replicas", func() error {
			change, _ := f.ProposeISR()
			f.HandleISRResponse(&change, nil)
			return nil
		}},
	} {
		release := f.hang()
		done := make(chan error, 1)
		go func() { done <- c.do() }()
		select {
		case err := <-done:
			if err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
		case <-time.After(time.Minute):
			t.Errorf("%s waits for the disk", c.name)
		}
		release()
	}
}

// TestFollowersHearOfAppends and consumers do not, before they may read.
func TestFollowersHearOfAppends(t *testing.T) {
	f := newFixture(t, DurabilityAuto)
	f.SetState(pair(self, 1))
	follower, consumer := NewWatch(), NewWatch()
	f.WatchAsFollower(follower, 1)
	f.Watch(consumer, 2)
	f.put(t)
	if len(follower.C) != 1 {
		t.Error("an append does not wake the follower's fetch")
	}
	if a, b := follower.Take(nil), consumer.Take(nil); len(a) != 1 || len(b) != 0 {
		t.Fatalf("the follower heard of %v, the consumer of %v", a, b)
	}
	f.mustFetch(t, 1, 1, 1)
	if len(follower.C) != 0 || len(consumer.C) != 1 {
		t.Error("a higher high watermark wakes the follower's fetch, or not the consumer's")
	}
	if a, b := follower.Take(nil), consumer.Take(nil); len(a) != 1 || len(b) != 1 {
		t.Fatalf("the follower heard of %v, the consumer of %v", a, b)
	}
	f.UnwatchAsFollower(follower, 1)
	f.put(t)
	if a := follower.Take(nil); len(a) != 0 {
		t.Fatalf("heard of %v after the end", a)
	}
}

// TestISRChange: a follower that catches up is asked for, and one that is refused is waited for no more.
func TestISRChange(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	var wanted []*Partition
	f.SetPeers(Peers{ActiveBrokerEpoch: func(ids.NodeID) int64 { return 1 }, ScheduleISRCheck: func(p *Partition) { wanted = append(wanted, p) }})
	s := pair(self, 1)
	s.ISR = []ids.NodeID{self}
	f.SetState(s)
	f.mustFetch(t, 0, 1, -1)
	change, ok := f.ProposeISR()
	if len(wanted) != 1 || !ok || len(change.ISR) != 2 {
		t.Fatalf("%d wanted, %+v, %v", len(wanted), change, ok)
	}
	w := f.wait(f.put(t))
	if w.ended() {
		t.Fatal("acknowledged without a replica that may be in sync")
	}
	f.SetPeers(Peers{}) // it is fenced
	if f.HandleISRResponse(&change, kerr.IneligibleReplica) || !w.ended() {
		t.Fatalf("acknowledged %v", w.ended())
	}
}

// A leader that is about to be the only one in sync commits what it syncs. That is so of a record too that was appended just before, when no sync was needed,
// and of which the partition has not heard yet.
func TestSyncOfWhatCameBeforeAnISRChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityAuto)
		f.SetState(pair(self, 1))
		time.Sleep(time.Second) // and the follower lags
		if _, err := f.append(oneRecord(), AcksAll, log.TxnGuard{}); err != nil {
			t.Fatal(err)
		}
		if change, ok := f.ProposeISR(); !ok || len(change.ISR) != 1 {
			t.Fatalf("%+v, %v", change, ok)
		}
		synctest.Wait()
		if f.Log().DurableEnd() != f.Log().EndOffset() {
			t.Errorf("synced up to %d of %d", f.Log().DurableEnd(), f.Log().EndOffset())
		}
	})
}

// Who has left the in-sync replicas is waited for while it may come back, and no longer than its broker is at work.
func TestNobodyWaitsForABrokerThatIsGone(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	patient := policyOf(DurabilityOS)
	patient.ReplicaLagMax = time.Hour
	f.Configure(log.DefaultConfig(), patient)
	standing := int64(1)
	f.SetPeers(Peers{ActiveBrokerEpoch: func(ids.NodeID) int64 { return standing }})
	f.SetState(pair(self, 1))
	f.mustFetch(t, 0, 1, -1)
	w := f.wait(f.put(t))
	s := pair(self, 1)
	s.ISR, s.PartitionEpoch = []ids.NodeID{self}, s.PartitionEpoch+1
	f.SetState(s)
	if w.ended() {
		t.Fatal("acknowledged without a replica that has everything but this record and may be in sync")
	}
	standing = NoBrokerEpoch
	f.ProposeISR() // which its broker asks for when the metadata says that another is gone
	if !w.ended() {
		t.Fatal("not acknowledged though the only other replica's broker is gone")
	}
}

// batchesAt are batches of records as a leader wrote them from an offset on.
func batchesAt(from ids.Offset, epoch ids.LeaderEpoch, records ...int) []byte {
	var out []byte
	for _, n := range records {
		b := record.NewBuilder()
		for range n {
			b.Append(1, nil, []byte("y"))
		}
		batch := b.MustBuild()
		batch.SetBaseOffset(from)
		batch.SetLeaderEpoch(epoch)
		out = append(out, batch...)
		from = batch.NextOffset()
	}
	return out
}

func TestAppendAsFollower(t *testing.T) {
	f := newFixture(t, DurabilityAuto)
	f.SetState(pair(other, 1))
	for _, tc := range []struct {
		name           string
		r              FetchedRecords
		err            error
		start, hw, end ids.Offset
	}{
		{"records", FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 2, 3), HighWatermark: 4, LogStart: 0}, nil, 0, 4, 5},
		{"the same answer again", FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 2, 3), HighWatermark: 5, LogStart: 0}, ErrStaleResponse, 0, 4, 5},
		{"of an older epoch", FetchedRecords{Epoch: 0, From: 5, Batches: batchesAt(5, 0, 1), HighWatermark: 5, LogStart: 0}, ErrStaleResponse, 0, 4, 5},
		{"nothing but a high watermark and a log start", FetchedRecords{Epoch: 1, From: 5, Batches: nil, HighWatermark: 9, LogStart: 1}, nil, 1, 5, 5},
		{"a batch of a later epoch at the end", FetchedRecords{Epoch: 1, From: 5, Batches: append(batchesAt(5, 1, 1), batchesAt(6, 2, 1)...), HighWatermark: 5, LogStart: 0}, nil, 1, 5, 6},
		{"damage", FetchedRecords{Epoch: 1, From: 6, Batches: make([]byte, 100), HighWatermark: 5, LogStart: 0}, record.ErrCorrupt, 1, 5, 6},
	} {
		err := f.AppendAsFollower(&tc.r)
		if tc.err == nil && err != nil || tc.err != nil && !errors.Is(err, tc.err) {
			t.Fatalf("%s: %v", tc.name, err)
		}
		l := f.Log()
		if l.StartOffset() != tc.start || l.HighWatermark() != tc.hw || l.EndOffset() != tc.end {
			t.Fatalf("%s: %d to %d, high watermark %d, want %d to %d, %d", tc.name, l.StartOffset(), l.EndOffset(), l.HighWatermark(), tc.start, tc.end, tc.hw)
		}
	}
}

// TestLeaderThatStartsWithinABatch: its first batch begins below the end of a follower that has nothing else.
func TestLeaderThatStartsWithinABatch(t *testing.T) {
	f := newFixture(t, DurabilityAuto)
	f.SetState(pair(other, 1))
	if _, err := f.RestartAsFollower(1, 0, 12); err != nil {
		t.Fatal(err)
	}
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 12, Batches: batchesAt(10, 1, 5, 2), HighWatermark: 12, LogStart: 12}); err != nil {
		t.Fatal(err)
	}
	l := f.Log()
	if l.StartOffset() != 12 || l.EndOffset() != 17 || l.HighWatermark() != 12 {
		t.Fatalf("%d to %d, high watermark %d", l.StartOffset(), l.EndOffset(), l.HighWatermark())
	}
	if pos, ok := f.Position(1); !ok || pos != (Position{End: 17, LastEpoch: 1, Start: 12, Ready: true, DiskFull: false}) {
		t.Fatalf("%+v, %v", pos, ok)
	}
}

func TestTruncateAsFollower(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.put(t)
	f.put(t)
	f.SetState(pair(other, 1))
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 2, Batches: batchesAt(2, 1, 1, 1), HighWatermark: 3, LogStart: 0}); err != nil {
		t.Fatal(err)
	}
	f.SetState(pair(other, 2))
	if _, err := f.TruncateAsFollower(1, 4, DivergingEpoch{1, 3}); !errors.Is(err, ErrStaleResponse) {
		t.Fatalf("in an epoch that has ended: %v", err)
	}
	if lost, err := f.TruncateAsFollower(2, 4, DivergingEpoch{1, 3}); lost || err != nil || f.Log().EndOffset() != 3 {
		t.Fatalf("lost %v, %v, ends at %d", lost, err, f.Log().EndOffset())
	}
	if lost, err := f.TruncateAsFollower(2, 3, DivergingEpoch{0, 5}); !lost || err != nil || f.Log().EndOffset() != 2 || f.Log().HighWatermark() != 2 {
		t.Fatalf("lost %v, %v, ends at %d", lost, err, f.Log().EndOffset())
	}
}

// TestLateSync: a sync that began before a cut says nothing of what was appended after it.
func TestLateSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, DurabilityFsync)
		f.SetState(pair(other, 1))
		if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 4), HighWatermark: 0, LogStart: 0}); err != nil {
			t.Fatal(err)
		}
		if pos, ok := f.Position(1); !ok || pos.Ready {
			t.Fatalf("%+v, %v before a sync", pos, ok)
		}
		synctest.Wait()
		if pos, ok := f.Position(1); !ok || !pos.Ready {
			t.Fatalf("%+v, %v after one", pos, ok)
		}
		if _, err := f.RestartAsFollower(1, 4, 2); err != nil {
			t.Fatal(err)
		}
		release := f.stall()
		defer release()
		if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 2, Batches: batchesAt(2, 1, 1), HighWatermark: 0, LogStart: 0}); err != nil {
			t.Fatal(err)
		}
		f.onSync(4)
		if pos, ok := f.Position(1); !ok || pos.Ready {
			t.Fatalf("%+v, %v: what was appended since counts as synced", pos, ok)
		}
	})
}

// TestLeadsWithWhatItReplicated: a follower that is elected commits what its own log has.
func TestLeadsWithWhatItReplicated(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetState(pair(other, 1))
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 4), HighWatermark: 1, LogStart: 0}); err != nil {
		t.Fatal(err)
	}
	f.SetState(pair(self, 2))
	w := f.wait(f.put(t))
	if f.Log().HighWatermark() != 1 || w.ended() {
		t.Fatalf("high watermark %d before the other replica was heard", f.Log().HighWatermark())
	}
	if _, err := f.FindOffset(TimestampLatest, -1, false); !errors.Is(err, kerr.OffsetNotAvailable) {
		t.Fatalf("the end that consumers see, before that: %v", err)
	}
	for _, timestamp := range []int64{TimestampEarliest, 1} {
		if found, err := f.FindOffset(timestamp, -1, false); err != nil || found.Offset != 0 {
			t.Fatalf("below the high watermark, %d: %+v, %v", timestamp, found, err)
		}
	}
	for _, timestamp := range []int64{TimestampMax, 2, math.MaxInt64} {
		if found, err := f.FindOffset(timestamp, -1, false); !errors.Is(err, kerr.OffsetNotAvailable) {
			t.Fatalf("not below the high watermark, %d: %+v, %v", timestamp, found, err)
		}
	}
	f.mustFetch(t, 5, 2, 2)
	if found, err := f.FindOffset(TimestampLatest, -1, false); err != nil || found.Offset != 5 {
		t.Fatalf("%+v, %v", found, err)
	}
	if f.Log().HighWatermark() != 5 || !w.ended() || w.err != nil {
		t.Fatalf("high watermark %d, acknowledged %v", f.Log().HighWatermark(), w.ended())
	}
}

// TestLeaderChecksWhatIsAskedForAgain: a follower that could not take what it was sent has the leader find its own damage.
func TestLeaderChecksWhatIsAskedForAgain(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetState(pair(self, 1))
	f.put(t)
	end := f.put(t)
	_, sent := f.mustFetch(t, 0, 1, -1)
	if _, again := f.mustFetch(t, 0, 1, -1); again != sent {
		t.Fatalf("%d bytes, and then %d", sent, again)
	}
	file, err := f.fs.OpenExisting("/data/t-0/00000000000000000000.log")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte{0xff}, int64(sent)-1); err != nil {
		t.Fatal(err)
	}
	if _, n := f.mustFetch(t, 1, 1, 1); n == 0 {
		t.Fatal("nothing behind the first batch")
	}
	if _, err := f.fetch(1, 1, 1); !errors.Is(err, segment.ErrCorrupt) || !errors.Is(err, kerr.KafkaStorageError) {
		t.Fatalf("the damaged batch is sent again: %v", err)
	}
	if _, err := f.fetch(end, 1, 1); !errors.Is(err, segment.ErrCorrupt) {
		t.Fatalf("the damaged replica goes on: %v", err)
	}
}

// TestLowWatermark is the lowest log start of the replicas at work; one that has not told yet counts as having deleted nothing.
func TestLowWatermark(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	standing := int64(1)
	f.SetPeers(Peers{ActiveBrokerEpoch: func(ids.NodeID) int64 { return standing }})
	f.SetState(pair(self, 1))
	f.put(t)
	f.put(t)
	low := func(want ids.Offset) {
		t.Helper()
		if got, _, err := f.LowWatermark(); err != nil || got != want {
			t.Fatalf("low watermark %d, %v, want %d", got, err, want)
		}
	}
	low(ids.NoOffset)
	f.mustFetch(t, 2, 1, 1)
	low(0)
	if _, err := f.DeleteRecords(2); err != nil {
		t.Fatal(err)
	}
	low(0)
	_, changed, err := f.LowWatermark()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.ReadAsFollower(&FollowerRead{Node: other, BrokerEpoch: 1, From: 2, Start: 1, CurrentEpoch: 1, LastFetchedEpoch: -1, MaxBytes: 1}); err != nil {
		t.Fatal(err)
	}
	<-changed
	low(1)
	_, changed, _ = f.LowWatermark()
	standing = NoBrokerEpoch
	f.ProposeISR() // as when brokers change
	<-changed
	low(1) // it is still in the ISR
	shrunk := pair(self, 1)
	shrunk.PartitionEpoch, shrunk.ISR, shrunk.ELR = 2, []ids.NodeID{self}, []ids.NodeID{other}
	f.SetState(shrunk)
	low(1) // it can still be elected
	shrunk.PartitionEpoch, shrunk.ELR = 3, nil
	f.SetState(shrunk)
	low(2)
	_, changed, _ = f.LowWatermark()
	f.SetState(pair(other, 4))
	<-changed
	if _, _, err := f.LowWatermark(); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Fatalf("after the end of its leadership: %v", err)
	}
}

func TestFollowerWithDeletedRecordsStaysOutOfTheISR(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetPeers(Peers{ActiveBrokerEpoch: func(ids.NodeID) int64 { return 1 }})
	f.SetState(pair(self, 1))
	f.put(t)
	f.put(t)
	f.mustFetch(t, 2, 1, 1)
	alone := pair(self, 1)
	alone.PartitionEpoch, alone.ISR = 2, []ids.NodeID{self}
	f.SetState(alone)
	if _, err := f.DeleteRecords(1); err != nil {
		t.Fatal(err)
	}
	for start := range ids.Offset(2) {
		if _, err := f.ReadAsFollower(&FollowerRead{Node: other, BrokerEpoch: 1, From: 2, Start: start, CurrentEpoch: 1, LastFetchedEpoch: 1}); err != nil {
			t.Fatal(err)
		}
		if _, proposed := f.ProposeISR(); proposed != (start == 1) {
			t.Errorf("with log start offset %d: proposed is %v", start, proposed)
		}
	}
}

// TestCutNothing: a log that is not shortened is not synced for that either.
func TestCutNothing(t *testing.T) {
	f := newFixture(t, DurabilityFsync)
	defer f.stall()()
	f.SetState(pair(other, 1))
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 4), HighWatermark: 0, LogStart: 0}); err != nil {
		t.Fatal(err)
	}
	if lost, err := f.TruncateAsFollower(1, 4, DivergingEpoch{1, 9}); lost || err != nil {
		t.Fatal(lost, err)
	}
	if pos, ok := f.Position(1); !ok || pos.Ready {
		t.Fatalf("%+v, %v: what nobody has synced counts as synced", pos, ok)
	}
}

func TestFollowerKeepsCommittedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		cut     func(*Partition) (bool, error)
		refused bool
	}{
		"truncation above the high watermark": {cut: func(p *Partition) (bool, error) { return p.TruncateAsFollower(1, 3, DivergingEpoch{1, 2}) }},
		"truncation below it":                 {cut: func(p *Partition) (bool, error) { return p.TruncateAsFollower(1, 3, DivergingEpoch{1, 1}) }, refused: true},
		"restart at a higher log start":       {cut: func(p *Partition) (bool, error) { return p.RestartAsFollower(1, 3, 9) }},
		"restart at a lower log start":        {cut: func(p *Partition) (bool, error) { return p.RestartAsFollower(1, 3, 0) }, refused: true},
		"missed tombstones":                   {cut: func(p *Partition) (bool, error) { return false, p.RefetchAsFollower(1, 3, 0) }},
	} {
		f := newFixture(t, DurabilityOS)
		policy := *f.policy.Load()
		policy.KeepCommitted = true
		f.Configure(f.Log().Config(), policy)
		f.SetState(pair(other, 1))
		if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, From: 0, Batches: batchesAt(0, 1, 1, 1, 1), HighWatermark: 2, LogStart: 0}); err != nil {
			t.Fatal(err)
		}
		_, err := c.cut(f.Partition)
		_, fetches := f.Position(1)
		if errors.Is(err, ErrLeaderMissingRecords) != c.refused || f.TruncationRejected() != c.refused || fetches == c.refused || (f.Log().EndOffset() == 3) != c.refused {
			t.Errorf("%s: %v; fetches: %v; the log ends at %d", name, err, fetches, f.Log().EndOffset())
		}
		if f.SetState(pair(other, 2)); f.TruncationRejected() {
			t.Errorf("%s: it refuses the next leader too", name)
		}
	}
}
