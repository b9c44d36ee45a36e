package markers

import (
	"context"
	"io"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/coordinator/txn"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// sending is a call of Send.
type sending struct {
	t      *testing.T
	done   chan struct{}
	resign context.CancelFunc
}

// send commits the transaction of producer epoch 0 as the coordinator of epoch 5.
func (f *fixture) send(partitions ...int32) *sending {
	ctx, cancel := context.WithCancel(f.t.Context())
	s := &sending{f.t, make(chan struct{}), cancel}
	go func() {
		defer close(s.done)
		f.Send(ctx, 5, &txn.Markers{
			TransactionalID: "orders", Producer: txn.Producer{ID: producer, Epoch: 1}, Commit: true, EpochPerTxn: true,
			Partitions: partitionsOf(partitions...),
		})
	}()
	return s
}

// after lets time pass, and checks whether Send has returned by then.
func (s *sending) after(d time.Duration, wantReturned bool) {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	returned := false
	select {
	case <-s.done:
		returned = true
	default:
	}
	if returned != wantReturned {
		s.t.Fatalf("Send has returned: %v, want %v", returned, wantReturned)
	}
}

func TestEachLeaderGetsOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2, self, 3, 2)
		f.begin(1, 0)
		f.send(0, 1, 2, 3).after(0, true)
		f.wantOffsets(1, 2, 2)
		f.wantAsked(self, "[]")
		f.wantAsked(3, "[[2]]")
		want := []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: int64(producer), ProducerEpoch: 1, Committed: true, CoordinatorEpoch: 5, TransactionVersion: 2,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0, 3}}},
		}}
		if got := f.requests[2]; !reflect.DeepEqual(got, want) {
			t.Errorf("broker 2 got %+v, want %+v", got, want)
		}
	})
}

func TestOnlyFailedMarkersAreRetried(t *testing.T) {
	for _, c := range []struct {
		err  error
		want string
	}{
		{kerr.NotLeaderForPartition, "[[0 1] [1] [1]]"},
		{kerr.UnknownTopicOrPartition, "[[0 1] [1] [1]]"}, // the leader's metadata lags
		{kerr.NotEnoughReplicas, "[[0 1] [1] [1]]"},
		{kerr.RequestTimedOut, "[[0 1] [1] [1]]"},
		{kerr.KafkaStorageError, "[[0 1] [1] [1]]"},
		{errOmitted, "[[0 1] [1] [1]]"},
		{io.ErrUnexpectedEOF, "[[0 1] [0 1] [0 1]]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			t.Log(c.err)
			f := newFixture(t, 2, 2, 3, self)
			f.respond = func(_ context.Context, _ ids.NodeID, n int32) error {
				if n == 1 && len(f.asked(2)) < 3 {
					return c.err
				}
				return nil
			}
			f.send(0, 1, 2, 3).after(time.Second, true)
			f.wantAsked(2, c.want)
			f.wantAsked(3, "[[2]]")
			f.wantOffsets(3, 1, 1)
		})
	}
}

func TestMarkerFollowsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.respond = func(ctx context.Context, to ids.NodeID, _ int32) error {
			if to == 2 { // hangs
				<-ctx.Done()
			}
			return ctx.Err()
		}
		s := f.send(0)
		s.after(0, false)
		f.publish(ids.NoNode)
		s.after(time.Minute, false)
		f.publish(3)
		s.after(backoffMax, true)
		f.wantAsked(2, "[[0]]")
		f.wantAsked(ids.NoNode, "[]")
		f.wantAsked(3, "[[0]]")
	})
}

// The marker is in the local log, but the new leader may not have it.
func TestMarkerIsSentAgainIfLeadershipMovesBeforeItIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, self)
		f.local[0].SetState(ledBy(self, 1, self, 2))
		s := f.send(0)
		s.after(time.Second, false)
		f.wantOffsets(0, 0, 1)
		f.publish(2)
		f.local[0].SetState(ledBy(2, 2, 2))
		s.after(backoffMax, true)
		f.wantAsked(2, "[[0]]")
	})
}

func TestRetriesEndWhenTheTopicIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2, self)
		f.respond = func(context.Context, ids.NodeID, int32) error { return kerr.UnknownTopicOrPartition }
		delete(f.local, 1)
		s := f.send(0, 1)
		s.after(time.Minute, false)
		f.publish()
		s.after(backoffMax, true)
	})
}

// Send must not return on its own: the coordinator would complete the transaction. It ends when the
// broker learns that it has been replaced, and until then it backs off and warns.
func TestFencedCoordinatorCompletesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 2)
		f.respond = func(context.Context, ids.NodeID, int32) error { return kerr.TransactionCoordinatorFenced }
		s := f.send(0)
		s.after(2*warnEvery+5*time.Second, false)
		s.resign()
		s.after(0, true)
		if n := len(f.asked(2)); n < 130 || n > 140 {
			t.Errorf("%d requests in 65 s, want about two per second", n)
		}
		if logged := f.logged.String(); strings.Count(logged, "transactional_id=orders") != 2 || !strings.Contains(logged, "TRANSACTION_COORDINATOR_FENCED") {
			t.Errorf("want two warnings with the cause, got:\n%s", logged)
		}
	})
}

func TestPartitionWithALaterProducerEpochIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, self, self)
		f.begin(0, 3)
		f.begin(1, 0)
		f.send(0, 1).after(0, true)
		f.wantOffsets(0, 0, 1)
		f.wantOffsets(1, 2, 2)
		if logged := f.logged.String(); !strings.Contains(logged, "level=ERROR") || !strings.Contains(logged, "partition=t-0") {
			t.Errorf("want an error that names the partition, got:\n%s", logged)
		}
	})
}
