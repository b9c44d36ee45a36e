package quorum

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/moldau/moldau/internal/base/synctest"
	"github.com/moldau/moldau/internal/kafka/ids"
)

// tap is a transport that receives only what a test passes on.
type tap struct {
	end
	in chan Message
}

func (t tap) Received() <-chan Message { return t.in }

// The response to a read of the previous process must not complete a read of the next one: it
// does not cover what was decided in between.
func TestReadIndexIgnoresResponsesFromBeforeARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.decide(0, 1, 0, 1, 2)
		leader, _ := tr.leader()
		follower := except([]int{leader})[0]
		inbox := tr.exchange[ids.NodeID(follower)]
		// restart returns the only channel on which the follower receives, and the result of its
		// first read.
		restart := func() (chan<- Message, <-chan error) {
			tr.nodes[follower].Stop()
			in, result := make(chan Message, 1000), make(chan error, 1)
			n, err := Open(tr.config(follower), newMachine(), tap{end{tr.exchange, ids.NodeID(follower)}, in})
			if err != nil {
				t.Fatal(err)
			}
			tr.nodes[follower] = n
			n.Start()
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				result <- n.ReadIndex(ctx)
			}()
			synctest.Wait()
			return in, result
		}

		in, _ := restart()
		delayed := <-inbox
		for ; delayed.Raft.GetType() != raftpb.MsgReadIndexResp; delayed = <-inbox {
			in <- delayed
		}
		in, result := restart()
		tr.decide(1, 1, except([]int{follower})...)
		in <- delayed
		if err := <-result; !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the read of a node that is cut off and has missed a change returned %v", err)
		}
	})
}
