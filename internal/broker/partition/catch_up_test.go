package partition

import (
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/storage/log"
)

// withGap returns a follower in epoch 1 that has the committed offsets 0, 1, 5 and 6 of a compacted log.
func withGap(t *testing.T) *fixture {
	f := newFixture(t, DurabilityOS)
	cfg := f.Log().Config()
	cfg.CompactPolicy = true
	f.Configure(cfg, policyOf(DurabilityOS))
	f.SetState(pair(other, 1))
	var batches []byte
	for _, offset := range []ids.Offset{0, 1, 5, 6} {
		b := oneRecord()
		b.SetBaseOffset(offset)
		b.SetLeaderEpoch(1)
		batches = append(batches, b...)
	}
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, Batches: batches, HighWatermark: 7}); err != nil {
		t.Fatal(err)
	}
	return f
}

func leadingAlone(epoch ids.LeaderEpoch) State {
	s := pair(self, epoch)
	s.ISR = []ids.NodeID{self}
	return s
}

func TestFollowerCrossesAPurgeOnlyIfItBeganEmpty(t *testing.T) {
	type fetch struct {
		from        ids.Offset
		brokerEpoch int64
		leaderEpoch ids.LeaderEpoch
	}
	for name, tc := range map[string]struct {
		fetches []fetch
		refused bool // the last one
	}{
		"returns below the gap":           {[]fetch{{2, 1, 2}}, true},
		"returns above the gap":           {[]fetch{{6, 1, 2}}, false},
		"begins empty":                    {[]fetch{{0, 1, 2}, {1, 1, 2}, {2, 1, 2}}, false},
		"restarts while it copies":        {[]fetch{{0, 1, 2}, {2, 2, 2}}, true},
		"goes back while it copies":       {[]fetch{{0, 1, 2}, {6, 1, 2}, {2, 1, 2}}, true},
		"copies across the leader's bump": {[]fetch{{0, 1, 2}, {2, 1, 3}}, false},
		"another may have led in between": {[]fetch{{0, 1, 2}, {2, 1, 4}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := withGap(t)
			for i, next := range tc.fetches {
				f.SetState(leadingAlone(next.leaderEpoch))
				res, err := f.ReadAsFollower(&FollowerRead{
					Node: other, BrokerEpoch: next.brokerEpoch, From: next.from,
					CurrentEpoch: next.leaderEpoch, LastFetchedEpoch: -1, MaxBytes: 1, AtLeastOne: true,
				})
				res.Slice.Release()
				refused := tc.refused && i == len(tc.fetches)-1
				if errors.Is(err, ErrMissedTombstones) != refused || (res.Slice.Len() == 0) != refused {
					t.Fatalf("fetch %+v: %d bytes, %v", next, res.Slice.Len(), err)
				}
			}
		})
	}
}

func TestPurgeHoldFollowsTheFollower(t *testing.T) {
	now := time.Unix(1000, 0)
	c := NewCore(self, 100, 100, 100)
	c.SetState(leadingAlone(1), now)
	fetch := func(from ids.Offset) bool {
		r := FollowerFetch{Node: other, BrokerEpoch: 1, From: from}
		if _, err := c.FollowerFetched(r, 0, now); err != nil {
			t.Fatal(err)
		}
		return c.HoldPurges(r, 0, 50)
	}
	wantLimit := func(when string, want ids.Offset) {
		t.Helper()
		if got := c.PurgeLimit(); got != want {
			t.Fatalf("%s: the purge limit is %d, want %d", when, got, want)
		}
	}
	fetch(0)
	fetch(30)
	wantLimit("while it copies", 30)
	now = now.Add(purgeHoldMax + time.Second)
	c.ProposeISR(now)
	wantLimit("after it has gone", log.NoPurgeLimit)
	if fetch(30) {
		t.Error("a follower whose hold has expired may cross purges")
	}
	wantLimit("after its return", 30)
	fetch(100)
	wantLimit("once it has caught up", log.NoPurgeLimit)
}

// The values that offsets 5 and 6 overwrote are gone here, but not on a leader that lacks those offsets.
func TestCompactedLogThatLosesCommittedRecordsIsEmptied(t *testing.T) {
	f := withGap(t)
	f.SetState(pair(other, 2))
	lost, err := f.TruncateAsFollower(2, 7, DivergingEpoch{Epoch: 1, End: 6})
	if err != nil || !lost || f.Log().EndOffset() != 0 {
		t.Fatalf("lost %v, %v; the log ends at %d", lost, err, f.Log().EndOffset())
	}
}
