package markers

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/coordinator/runtime"
	"github.com/moldau/moldau/internal/kafka/ids"
	"github.com/moldau/moldau/internal/kafka/record"
)

func abortMarker(epoch ids.ProducerEpoch, coordinatorEpoch int32) *runtime.Marker {
	return &runtime.Marker{EpochPerTxn: true, EndTxnMarker: record.EndTxnMarker{
		ProducerID: producer, ProducerEpoch: epoch, CoordinatorEpoch: coordinatorEpoch,
	}}
}

// wantWritten writes a marker to the partitions from 0 on, and expects these outcomes.
func (f *fixture) wantWritten(m *runtime.Marker, want ...error) {
	f.t.Helper()
	var numbers []int32
	for n := range want {
		numbers = append(numbers, int32(n))
	}
	done := make(chan []error, 1)
	f.Local.Write(m, partitionsOf(numbers...), func(errs []error) { done <- errs })
	if got := <-done; !slices.EqualFunc(got, want, errors.Is) {
		f.t.Errorf("the outcomes are %v, want %v", got, want)
	}
}

func TestEachPartitionHasItsOwnOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2, self, self)
		f.local[2].SetState(ledBy(self, 1, self, 2)) // the follower never fetches
		f.begin(1, 0)
		f.begin(2, 0)
		f.wantWritten(abortMarker(1, 5), kerr.NotLeaderForPartition, nil, kerr.RequestTimedOut, kerr.UnknownTopicOrPartition)
		f.wantOffsets(0, 0, 0)
		f.wantOffsets(1, 2, 2)
		f.wantOffsets(2, 0, 2)
	})
}

func TestStaleMarkersLeaveTheTransactionOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, self)
		f.begin(0, 0)
		f.wantWritten(abortMarker(1, 5), nil)
		f.wantWritten(abortMarker(1, 5), nil) // a retry
		f.begin(0, 1)
		f.wantWritten(abortMarker(1, 5), kerr.InvalidProducerEpoch) // a late copy
		f.wantWritten(abortMarker(2, 4), kerr.TransactionCoordinatorFenced)
		f.wantOffsets(0, 3, 4)
		f.wantWritten(abortMarker(2, 6), nil)
		f.wantOffsets(0, 5, 5)
	})
}

func TestUnloadedCoordinatorIsNotTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, self)
		coordinator := runtime.New(runtime.Config{Topic: "t", Partitions: f.local, Logger: slog.New(slog.DiscardHandler)})
		defer coordinator.Stop()
		f.Local.Coordinator = func(string) *runtime.Runtime { return coordinator }
		f.wantWritten(abortMarker(1, 5), kerr.NotLeaderForPartition)
		f.wantOffsets(0, 0, 0)
	})
}
