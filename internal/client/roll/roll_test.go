package roll

import (
	"errors"
	"testing"
	"time"

	"github.com/moldau/moldau/internal/client/admin"
)

func TestTheActiveControllerIsLastEvenIfItChanges(t *testing.T) {
	inWorld(t, func(w *world) { w.expect(w.run(w.restart, Options{}), "", 1, 3, 4, 2) })
	inWorld(t, func(w *world) { w.expect(w.run(w.restart, Options{Nodes: []int32{2, 4, 4, 1}}), "", 4, 1, 2) })
	inWorld(t, func(w *world) {
		w.afterSave = func(*State) { w.controller = 3 }
		w.expect(w.run(w.restart, Options{}), "", 1, 4, 2, 3)
	})
}

func TestACommandThatDoesNotDoItsJobStopsTheRoll(t *testing.T) {
	hang := func() error { time.Sleep(time.Hour); return nil }
	again := []int32{1, 1, 3, 4, 2}
	for _, tt := range []struct {
		want    string
		do      func(*world) error
		killed  int
		resumed []int32
	}{
		{"node 1 still runs the same process", func(*world) error { return nil }, 0, again},
		{"failed for node 1: exit status 3", func(*world) error { return errors.New("exit status 3") }, 0, again},
		{"node 3 has restarted during the turn of node 1", func(w *world) error { return w.restart(3) }, 0, again},
		{"node 1 has not restarted; the command was killed", func(*world) error { return hang() }, 1, again},
		{"has not ended; the command for node 1 is left running", func(w *world) error { return errors.Join(w.restart(1), hang()) }, 0, again[1:]},
		{"exit status 255", func(w *world) error { return errors.Join(w.restart(1), errors.New("exit status 255")) }, 0, again[1:]},
		{"node 3, whose turn it is not, is fenced", func(w *world) error {
			w.locked(func() { w.nodes[3].upAt = time.Now().Add(64 * time.Second) })
			return nil
		}, 0, again},
		{"node 1 is fenced", func(w *world) error {
			w.locked(func() { w.nodes[1].restarts, w.nodes[1].upAt = 1, time.Now().Add(100*time.Second) })
			return nil
		}, 0, again[1:]},
		{"node 1 has restarted a second time", func(w *world) error {
			time.AfterFunc(downFor+behindFor+3*time.Second, func() { _ = w.restart(1) })
			return w.restart(1)
		}, 0, again[1:]},
	} {
		inWorld(t, func(w *world) {
			w.expect(w.run(func(int32) error { return tt.do(w) }, Options{}), tt.want, 1)
			if w.killed != tt.killed {
				t.Errorf("%s: %d commands were killed", tt.want, w.killed)
			}
			time.Sleep(downFor + behindFor)
			w.expect(w.run(w.restart, Options{}), "another roll is running or unfinished", 1)
			w.expect(w.run(w.restart, Options{Resume: true}), "", tt.resumed...)
		})
	}
}

func TestAPartitionThatStaysOfflineStopsTheRoll(t *testing.T) {
	inWorld(t, func(w *world) {
		lost := []admin.TopicPartition{{Topic: "t"}}
		w.nodes[1].offline = lost // which is not the roll's doing
		loseDisk := func(id int32) error {
			w.locked(func() { w.nodes[id].offline = lost })
			return w.restart(id)
		}
		w.expect(w.run(loseDisk, Options{}), "node 3 is back, but these of its partitions have no leader: t-0", 1, 3)
	})
}

func TestABrokenNodeStaysInMaintenanceAndIsSkippedOnceRemoved(t *testing.T) {
	inWorld(t, func(w *world) {
		w.nodes[3].cutOff = true
		w.expect(w.run(w.restart, Options{}), "its peers cannot reach it\nNode 3 stays in maintenance mode", 1, 3)
		delete(w.nodes, 3)
		w.expect(w.run(w.restart, Options{Resume: true}), "", 1, 3, 4, 2)
	})
}

func TestBeingDownForAWhileIsNoRestart(t *testing.T) {
	for _, old := range []bool{false, true} {
		inWorld(t, func(w *world) {
			w.old = old
			stall := func(id int32) error {
				w.locked(func() { w.nodes[id].upAt = time.Now().Add(downFor) })
				return nil
			}
			w.expect(w.run(stall, Options{}), "the command has ended, but node 1", 1)
		})
	}
}

// The command outlives the roll, and strikes after the roll's lock has expired.
func TestARollThatIsKilledAnywhereRestartsEachNodeOnce(t *testing.T) {
	for _, old := range []bool{false, true} {
		for at, killed := 1, true; killed; at++ {
			inWorld(t, func(w *world) {
				w.old = old
				first := &runner{w: w, do: w.restartLater, diesAt: at}
				err := first.run(Options{Nodes: []int32{1, 2}})
				if killed = !first.died.IsZero(); err != nil {
					err = w.run(w.restartLater, Options{Nodes: []int32{1, 2}, Resume: w.stored != nil})
				}
				w.expect(err, "", 1, 2)
			})
		}
	}
}

func TestSafetyIsCheckedAgainRightBeforeTheCommand(t *testing.T) {
	inWorld(t, func(w *world) {
		w.afterSave = func(s *State) {
			if s.Attempt != nil && w.risky.IsZero() {
				w.risky = time.Now().Add(30 * time.Second)
			}
		}
		w.expect(w.run(w.restart, Options{}), "", 1, 3, 4, 2)
	})
}

func TestRefusalsLeaveNothingBehind(t *testing.T) {
	inWorld(t, func(w *world) {
		w.expect(w.run(w.restart, Options{Resume: true}), "there is no unfinished roll")
		w.expect(w.run(w.restart, Options{Nodes: []int32{9}}), "node 9 is not part of the cluster")
		w.expect(w.run(w.restart, Options{ClusterID: "other"}), "another cluster responds")
		w.nodes[3].upAt = time.Now().Add(70 * time.Second)
		w.expect(w.run(w.restart, Options{}), "node 3 is fenced")
		w.downtime = true
		w.expect(w.run(w.restart, Options{}), "node 4 cannot be restarted without downtime: t-1 has one replica")
		w.risky = time.Now().Add(90 * time.Second)
		w.expect(w.run(w.restart, Options{AllowDowntime: true}), "node 1 cannot be stopped yet: t-0 is short of replicas")
		w.expect(w.run(w.restart, Options{AllowDowntime: true}), "", 1, 3, 4, 2)
	})
}

func TestOnlyOneRollRuns(t *testing.T) {
	inWorld(t, func(w *world) {
		rival := make(chan error, 1)
		time.AfterFunc(time.Second, func() { rival <- w.run(w.restart, Options{Resume: true}) })
		w.expect(w.run(w.restart, Options{}), "", 1, 3, 4, 2)
		w.expect(<-rival, "another roll is running", 1, 3, 4, 2)
	})
	inWorld(t, func(w *world) {
		w.afterSave = func(s *State) {
			if len(s.Done) == 1 {
				w.holder = nil
			}
		}
		w.expect(w.run(w.restart, Options{}), "lost its lock", 1)
	})
}

func TestAbortEndsTheMaintenanceOfAKilledRoll(t *testing.T) {
	inWorld(t, func(w *world) {
		first := &runner{w: w, do: w.restart}
		w.afterSave = func(s *State) {
			if s.Attempt != nil {
				first.diesAt = first.calls + 1
			}
		}
		if err := first.run(Options{}); err == nil || w.nodes[1].heldAt.IsZero() {
			t.Errorf("the roll has cleaned up: %v", err)
		}
		w.expect((&runner{w: w}).roll(Options{}).Abort(w.t.Context()), "")
		w.expect(w.run(w.restart, Options{}), "", 1, 3, 4, 2)
	})
}
