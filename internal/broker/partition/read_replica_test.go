package partition

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/kafka/ids"
)

func TestFollowerServesItsRack(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetState(pair(other, 1))
	if err := f.AppendAsFollower(&FetchedRecords{Epoch: 1, Batches: batchesAt(0, 1, 2, 2), HighWatermark: 2}); err != nil {
		t.Fatal(err)
	}
	read := func(what string, from ids.Offset, leased bool, want error) ids.Offset {
		t.Helper()
		res, err := f.Read(&FetchRequest{From: from, CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1 << 20, FollowerLease: func() bool { return leased }})
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", what, err, want)
		}
		defer res.Slice.Release()
		return res.Slice.NextOffset()
	}
	if next := read("committed", 0, true, nil); next != 2 {
		t.Errorf("read up to %d, want the high watermark, 2", next)
	}
	read("at the high watermark", 2, true, nil)
	read("above the high watermark", 3, true, kerr.OffsetNotAvailable)
	read("beyond the log", 5, true, kerr.OffsetOutOfRange)
	read("cut off", 0, false, kerr.NotLeaderForPartition)
	behind := pair(other, 2)
	behind.ISR = []ids.NodeID{other}
	f.SetState(behind)
	read("out of sync", 0, true, kerr.NotLeaderForPartition)
}

func TestServingFollowersAreWokenForTheHighWatermark(t *testing.T) {
	f := newFixture(t, DurabilityOS)
	f.SetPeers(Peers{FollowersServe: true})
	f.SetState(pair(self, 1))
	f.put(t)
	follower := NewWatch()
	f.WatchAsFollower(follower, 1)
	f.mustFetch(t, 1, 1, 1)
	if len(follower.C) != 1 {
		t.Error("a higher high watermark does not wake the follower's fetch")
	}
}
