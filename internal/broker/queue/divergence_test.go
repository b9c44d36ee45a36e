package queue

import (
	"reflect"
	"testing"

	"github.com/moldau/moldau/internal/broker/coordinator/share"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/wire"
)

// finderOf returns the finder of a log with the epoch of each offset.
func finderOf(log ...ids.LeaderEpoch) epochFinder {
	return func(asked ids.LeaderEpoch) (wire.EpochEnd, error) {
		found := wire.EpochEnd{Epoch: asked}
		for offset, epoch := range log {
			if epoch <= asked {
				found = wire.EpochEnd{Epoch: epoch, End: ids.Offset(offset + 1)}
			}
		}
		return found, nil
	}
}

func TestCommonEndIsTheFirstOffsetThatDiffers(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []ids.LeaderEpoch
		want          ids.Offset
	}{
		"the same leader":   {[]ids.LeaderEpoch{0, 1}, []ids.LeaderEpoch{0, 1, 1}, 3},
		"a clean election":  {[]ids.LeaderEpoch{0, 1, 1}, []ids.LeaderEpoch{0, 1, 1, 2}, 3},
		"a lost end":        {[]ids.LeaderEpoch{0, 0, 0}, []ids.LeaderEpoch{0, 1, 1, 1}, 1},
		"an older leader":   {[]ids.LeaderEpoch{0, 1, 2, 2}, []ids.LeaderEpoch{0, 0, 0, 3, 3}, 1},
		"nothing in common": {[]ids.LeaderEpoch{2, 2}, []ids.LeaderEpoch{0, 0, 3}, 0},
		"an empty disk":     {[]ids.LeaderEpoch{0, 1}, []ids.LeaderEpoch{2, 2, 2}, 0},
	} {
		history, _ := finderOf(c.before...).history(c.before[len(c.before)-1], 0)
		if got, _ := finderOf(c.after...).commonEnd(history, ids.Offset(len(c.after))); got != c.want {
			t.Errorf("%s: got %d from %v, want %d", name, got, history, c.want)
		}
	}
}

func TestRewindKeepsWhatTheLogStillHas(t *testing.T) {
	store := newCoordinator(t)
	store.do(share.Write, share.State{Start: 2, Batches: []share.Batch{{First: 4, Last: 6, State: share.Archived}, {First: 8, Last: 9, State: share.Archived}}})
	back, lost := rewound(store.do(share.Read, share.State{}), 6, epoch)
	store.do(share.Rewind, back)
	store.do(share.Write, share.State{Batches: []share.Batch{{First: 7, Last: 7, State: share.Archived}}, Report: back.Report})
	store.do(share.Rewind, back) // a late repetition
	want := []share.Batch{{First: 4, Last: 5, State: share.Archived}, {First: 7, Last: 7, State: share.Archived}}
	if got := store.do(share.Read, share.State{}); got.Start != 2 || !reflect.DeepEqual(got.Batches, want) || lost.First != 6 || lost.Last != 9 {
		t.Errorf("got %+v after losing %+v", got, lost)
	}
}
