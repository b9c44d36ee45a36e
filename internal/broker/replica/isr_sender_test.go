package replica

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/broker/partition"
	"github.com/moldau/moldau/internal/control/peer"
)

// TestMoreChangesThanOneRequestMayName: the rest follows at once, not with the next look for who lags.
func TestMoreChangesThanOneRequestMayName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2, partition.DurabilityOS)
		defer c.stop()
		leader := c.members[0]
		leader.sender.Stop()
		c.topic(1, 1, 1)
		for n := range int32(3) {
			c.elect(n, 1, 2)
		}
		c.cut(2, true)
		for n := range int32(3) {
			if _, err := c.produce(1, n, 1, 1); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2 * lagMax)

		s := NewISRSender(ISRSenderConfig{Node: 1, BrokerEpoch: func() int64 { return 1 }, Controller: leader, LagMax: time.Hour, Logger: c.logger})
		s.batchMax = 1
		for n := range int32(3) {
			s.Schedule(c.partition(1, n))
		}
		s.Start(leader.Table)
		defer s.Stop()
		synctest.Wait()
		for n := range int32(3) {
			if in := c.inSync(n); in != 1 {
				t.Errorf("partition %d has %d in sync, and the follower that cannot be reached lags", n, in)
			}
		}
	})
}

// unheard is where no AlterPartition is answered, for the reason that it is.
type unheard struct{ error }

func (u unheard) AlterPartition(context.Context, *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	return nil, u.error
}

// TestWhatMayHaveBeenSent: a leader is told which changes no controller has been asked for.
func TestWhatMayHaveBeenSent(t *testing.T) {
	for _, c := range []struct {
		err  error
		sent bool
	}{
		{partition.ErrNotSent, false}, {peer.ErrUnreachable, false}, {peer.ErrBusy, false},
		{peer.ErrUnanswered, true}, {context.DeadlineExceeded, true}, {kerr.IneligibleReplica, true},
	} {
		s := NewISRSender(ISRSenderConfig{BrokerEpoch: func() int64 { return 1 }, Controller: unheard{fmt.Errorf("node 1: %w", c.err)}})
		answers, silent := s.alterPartition(t.Context(), make([]ISRProposal, 2))
		if silent == nil || len(answers) != 2 || errors.Is(answers[1], partition.ErrNotSent) == c.sent || errors.Is(answers[1], kerr.IneligibleReplica) {
			t.Errorf("%v: %v", c.err, answers)
		}
	}
}
